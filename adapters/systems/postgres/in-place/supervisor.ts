import type { EffectContext, NodeId } from '../../../../core/index.js';
import type { InPlaceJob } from '../../../../core/ports/in-place.js';

export type Version = 'old' | 'new';

/** The nodes that run one version together. */
export interface Topology {
  readonly primary: NodeId;
  readonly replicas: readonly NodeId[];
}

/**
 * Controls the servers during an in-place upgrade, either through their own services or through a cluster manager.
 * Every method is idempotent. Fencing does not depend on a supervisor, because data that must not be started is
 * never at a path that a service uses.
 */
export interface Supervisor {
  /**
   * Whether `start` must log in to the primary, as Patroni does. The new version is then tested on a private socket,
   * and started only after the decision to open it. Otherwise, it is started earlier, and rejects all logins.
   */
  readonly logsInAtStart: boolean;
  /** Whether the supervisor maintains `synchronous_standby_names`. Otherwise, the upgrade adjusts it temporarily. */
  selectsSynchronousStandbys(job: InPlaceJob): Promise<boolean>;
  suspendFailover(job: InPlaceJob, ctx: EffectContext): Promise<void>;
  /**
   * Does nothing unless `suspendFailover` is in effect. The primary may be down, and nodes that await a rebuild are
   * still stopped. The caller first records `resumed` on a host, which rejects a superseded worker.
   */
  resumeFailover(job: InPlaceJob, version: Version, ctx: EffectContext): Promise<void>;
  /** Performs a fast shutdown, and returns when the server has exited. */
  stop(job: InPlaceJob, node: NodeId, version: Version, ctx: EffectContext): Promise<void>;
  /**
   * Configures the supervisors of `nodes` for a version, without starting a server. For the new version, this runs
   * concurrently with `pg_upgrade`, while the data directories contain no data.
   */
  switchTo(
    job: InPlaceJob,
    target: { readonly version: Version; readonly nodes: readonly NodeId[]; readonly systemId: string },
    ctx: EffectContext,
  ): Promise<void>;
  /** Starts the servers that are stopped. If the primary of the old version is a standby, it is promoted. */
  start(job: InPlaceJob, topology: Topology, version: Version, ctx: EffectContext): Promise<void>;
  /**
   * Clones the current primary into a node's empty data directory and starts the node, after `resumeFailover`.
   * `members` are the running nodes, and `slot` is the node's previous `primary_slot_name`. A supervisor that can
   * act between the base backup and the first start calls `restoreFiles` there.
   */
  rebuild(
    job: InPlaceJob,
    target: {
      readonly node: NodeId;
      readonly members: readonly NodeId[];
      readonly slot: string | undefined;
      /** Whether the node keeps a slot once it has caught up. */
      readonly usesSlot: boolean;
      /** The addresses that the node uses for other nodes, if they differ from the cluster file. */
      readonly aliases: Readonly<Record<NodeId, string>>;
      /** Moves aside the files that were written to the data directory during a base backup to another path. */
      readonly vacate: () => Promise<unknown>;
      readonly restoreFiles: () => Promise<unknown>;
    },
    version: Version,
    ctx: EffectContext,
  ): Promise<void>;
}
