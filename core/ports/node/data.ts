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
  readonly empty: boolean;
}

/**
 * What a data directory is on the way from a standalone to a member (R-FORM 2). `standalone`: no mode file lies
 * beside it. One that is `preparing` must not be started as a standalone.
 */
export type DataMode = 'standalone' | 'preparing' | 'seeded' | 'cluster';

export interface ModeRecord {
  readonly mode: DataMode;
  /** The last milestone reached, e.g. `snapshot-saved`. */
  readonly checkpoint: string;
  /** The run that wrote it. */
  readonly runId: string;
  /** ISO 8601. */
  readonly at: string;
  /** The command that goes on from here. */
  readonly resumeHint: string;
  /** Whether the standalone ran when it became `preparing`: a rollback, of whichever run, leaves it so. */
  readonly wasRunning?: boolean;
  /** Of a node that is made anew: where its former data is. */
  readonly kept?: string;
}
