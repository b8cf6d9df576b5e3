import type { EffectContext } from '../context.js';

/** Reads and writes files in the data directory of one node, including while the node is stopped. */
export interface NodeFiles {
  /**
   * Reads a file by its path relative to the data directory. Returns `undefined` if the file does not exist.
   *
   * @throws `HOST_PATH_REFUSED` if the path is outside the data directory. The same restriction applies to
   * `write` and `remove`.
   */
  read(path: string, ctx: EffectContext): Promise<Buffer | undefined>;
  /**
   * Finds the files in `directory` whose names end with `suffix`, and reads the first bytes of the file that
   * sorts last by name. The directory can be absolute or relative to the data directory. Returns `undefined`
   * if no file matches.
   */
  readHead(
    query: { readonly directory: string; readonly suffix: string; readonly bytes: number },
    ctx: EffectContext,
  ): Promise<Buffer | undefined>;
  /**
   * Writes a file in the data directory atomically and flushes it to disk. The file's owner and permissions
   * follow those of the data directory.
   */
  write(path: string, content: string | Buffer, ctx: EffectContext): Promise<void>;
  /** Removes a file by its path relative to the data directory. */
  remove(path: string, ctx: EffectContext): Promise<void>;
}
