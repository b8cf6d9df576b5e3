import type { EffectContext } from '../context.js';
import type { LaunchSpec } from './lifecycle.js';

/** Manages the data directory of one node as a whole, and the mode file next to it. */
export interface NodeData {
  /**
   * Returns the absolute path, size and free disk space of the data directory, or `undefined` if the
   * directory does not exist.
   *
   * @param below A subdirectory to inspect instead of the whole data directory. The subdirectory may be on a
   * different disk.
   */
  inspect(ctx: EffectContext, below?: string): Promise<DataDirectoryFacts | undefined>;
  /** Creates an empty data directory if none exists. Existing data is left unchanged. */
  create(ctx: EffectContext): Promise<void>;
  /**
   * Renames the data directory of a stopped node to `<dataDir>.<suffix>`, which must not exist yet. No data
   * is deleted. If the directory cannot be renamed, for example because it is a mount point, its contents are
   * moved instead. This method is idempotent, and succeeds if the data directory does not exist.
   *
   * @param stays The name of a file in the data directory whose presence prevents the node's service from
   * starting. If a service manager such as systemd starts the node, do not move this file with the data, so
   * that the service remains stopped.
   * @returns The new location of the data.
   */
  moveAside(suffix: string, launch: LaunchSpec, ctx: EffectContext, stays?: string): Promise<string>;
  /**
   * Reads rollgate's state file, `<data directory>.rollgate-mode.json`, which records the node's progress in
   * forming or joining a cluster. Returns `undefined` if the file does not exist.
   *
   * @throws `FORMAT_UNKNOWN` if the file format is not recognized.
   */
  readMode(ctx: EffectContext): Promise<ModeRecord | undefined>;
  /**
   * Writes rollgate's state file, `<data directory>.rollgate-mode.json`, atomically and flushes it to disk.
   * Passing `undefined` removes the file.
   */
  writeMode(record: ModeRecord | undefined, ctx: EffectContext): Promise<void>;
}

export interface DataDirectoryFacts {
  readonly path: string;
  readonly bytes: number;
  readonly freeBytes: number;
  /**
   * Whether the directory contains no data. A cluster formation or member replacement requires this of a new
   * node.
   */
  readonly empty: boolean;
}

/**
 * The progress of a data directory toward cluster membership. It is `standalone` if there is no mode file,
 * `preparing` while its data is being built, `seeded` when the data is in place, and `cluster` once the node
 * is a member. A node must not be started as a standalone server while it is `preparing`. See R-FORM 2 in
 * test/RULES.md.
 */
export type DataMode = 'standalone' | 'preparing' | 'seeded' | 'cluster';

/** The contents of the mode file, `<data directory>.rollgate-mode.json`. */
export interface ModeRecord {
  readonly mode: DataMode;
  /** The last milestone reached, e.g. `snapshot-saved`. */
  readonly checkpoint: string;
  /** The run that wrote the record. */
  readonly runId: string;
  /** The time of the write, in ISO 8601 format. */
  readonly at: string;
  /** The command that resumes the operation. */
  readonly resumeHint: string;
  /**
   * Whether the standalone node was running before it entered `preparing`. A rollback by any run restores
   * that state.
   */
  readonly wasRunning?: boolean;
  /** The location of a rebuilt or converted node's previous data. */
  readonly kept?: string;
  /** On the seed of a growth, the node that is being added and the number of nodes that have joined. */
  readonly expansion?: { readonly target?: string; readonly done: number; readonly total: number };
}
