import type { IndexCheck, Pair } from '../kinds/major-upgrade/migration.js';
import type { NodeId, Position } from '../view.js';
import type { EffectContext } from './context.js';
import type { MigrationFacet } from './migration.js';
import type { FollowUp } from './consumers.js';

/** The methods of `MigrationFacet` that behave differently if rollgate creates the target cluster. */
type MigrationOverrides = Pick<MigrationFacet, 'inspect' | 'obstacles' | 'prepare' | 'accept' | 'discard'>;

/**
 * Builds the target cluster of a major upgrade from a physical standby of the source, on hosts without data
 * (`copy.from: standby`). Each operation can be repeated, may take time proportional to the data size, and
 * continues if the worker fails. Only files that rollgate created and marked are ever removed.
 */
export interface StandbyStart extends MigrationOverrides {
  /** Returns tasks for the operator's files that were found in removed data and kept. Read-only. */
  listKept?(pair: Pair, ctx: EffectContext): Promise<readonly FollowUp[]>;
  /**
   * Creates standbys of the source on the target hosts and checks that they can be upgraded. A standby that
   * an earlier attempt used up is removed. If a usable one remains, no new one is created.
   * @param options.maxRate The copy rate limit, in bytes per second.
   * @returns The standby nodes. The first becomes the target's primary, and the second, if any, is a spare.
   */
  follow(
    pair: Pair,
    options: { maxRate?: number | undefined },
    ctx: EffectContext,
  ): Promise<readonly NodeId[]>;
  /**
   * Promotes the standby at a known position, from which the source retains all changes for the target.
   * @throws `MIGRATION_RESTART` if the source no longer retains those changes or the standby is unusable.
   */
  promote(pair: Pair, node: NodeId, ctx: EffectContext): Promise<Position>;
  /**
   * Upgrades the promoted copy to the new version and makes it the node's data directory, fenced against
   * clients.
   * @returns Notes for the operator.
   */
  upgrade(
    pair: Pair,
    node: NodeId,
    options: { jobs: number },
    ctx: EffectContext,
  ): Promise<readonly string[]>;
  /**
   * Starts the node's service unless it is running. The target is then ready for replication.
   * @throws `HOST_START_FAILED`.
   */
  start(pair: Pair, node: NodeId, ctx: EffectContext): Promise<void>;
  /**
   * Checks the indexes whose collation may differ on the target, and rebuilds those whose sort order changed.
   * @param scope `keys` selects the indexes that replication uses to find rows, which must be checked before
   * it starts. `others` selects the rest.
   */
  checkIndexes(pair: Pair, scope: 'keys' | 'others', ctx: EffectContext): Promise<IndexCheck>;
  gatherStatistics(pair: Pair, ctx: EffectContext): Promise<void>;
  /**
   * Removes the spare standby and makes the other nodes replicas of the target's primary.
   * @returns The tasks that the operator must complete before the cutover.
   */
  addReplicas(pair: Pair, options: { maxRate?: number | undefined }, ctx: EffectContext): Promise<string[]>;
  /**
   * Returns the combined progress of the running base backups, or `undefined` if there are none. Read-only.
   */
  copied(pair: Pair, ctx: EffectContext): Promise<{ bytes: number; totalBytes: number } | undefined>;
}
