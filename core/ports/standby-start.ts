import type { IndexCheck, Pair } from '../kinds/major-upgrade/migration.js';
import type { NodeId, Position } from '../view.js';
import type { EffectContext } from './context.js';
import type { MigrationFacet } from './migration.js';

/** What a migration does in another way when it has made its destination itself. */
type Replaced = Pick<MigrationFacet, 'inspect' | 'obstacles' | 'prepare' | 'accept' | 'discard'>;

/**
 * B is made of a physical standby of A, on machines without data (`copy.from: standby`). Each effect may be called again, may take
 * as long as there is data, and goes on without the worker. Nothing is removed from a machine but what was made and marked there.
 */
export interface StandbyStart extends Replaced {
  /**
   * Let nodes of B follow A as standbys of its version, and try whether they can be upgraded. What an attempt before has spent is
   * removed; where a standby is left of it, no other is made.
   * @param options.maxRate bytes a second
   * @returns these nodes: the first is to become B's primary, a second one stays untouched
   */
  follow(
    pair: Pair,
    options: { maxRate?: number | undefined },
    ctx: EffectContext,
  ): Promise<readonly NodeId[]>;
  /**
   * From here on A keeps every change for B. The standby has exactly what was committed before, and follows no more.
   * @throws MIGRATION_RESTART when A keeps them no more, or the standby is of no use
   */
  promote(pair: Pair, node: NodeId, ctx: EffectContext): Promise<Position>;
  /**
   * Make the data of the node of that copy: of the new version, and closed to clients.
   * @returns what a person should know of it
   */
  upgrade(
    pair: Pair,
    node: NodeId,
    options: { jobs: number },
    ctx: EffectContext,
  ): Promise<readonly string[]>;
  /** Start the node by its service, unless it runs: B is ready for the stream then. @throws HOST_START_FAILED */
  start(pair: Pair, node: NodeId, ctx: EffectContext): Promise<void>;
  /**
   * Check the indexes that B may sort in another way than A, and build those anew that it does.
   * @param of `keys`: those by which the stream finds rows, before it flows; `others`: all else
   */
  checkIndexes(pair: Pair, of: 'keys' | 'others', ctx: EffectContext): Promise<IndexCheck>;
  gatherStatistics(pair: Pair, ctx: EffectContext): Promise<void>;
  /**
   * Remove the standby that was left untouched, and make each other node a replica of B.
   * @returns what a person has to do before the cutover
   */
  addReplicas(pair: Pair, options: { maxRate?: number | undefined }, ctx: EffectContext): Promise<string[]>;
  /** Of the copies that are being taken of either side, together; `undefined`: none is. Read-only. */
  copied(pair: Pair, ctx: EffectContext): Promise<{ bytes: number; totalBytes: number } | undefined>;
}
