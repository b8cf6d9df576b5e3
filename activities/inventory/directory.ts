import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { messageOf } from '../../core/index.js';
import type { Plugins } from '../../adapters/registry/plugins.js';
import { parseSpecs } from '../../adapters/spec/parse-specs.js';
import { readFiles } from '../../adapters/spec/read-files.js';
import { SpecError } from '../../adapters/spec/spec-error.js';
import { type Definitions, definitionsOf } from './definitions.js';

export type ReadInventory = () => Promise<Definitions>;

/**
 * The returned function compares the contents of the files on every call, because file system events and
 * modification times miss replaced symbolic links and network mounts. If the files have become invalid, it
 * logs the problems once and returns the last valid definitions.
 * @throws `SPEC_INVALID` or `SPEC_UNREADABLE` if the directory is invalid at startup.
 */
export async function openDirectory(
  directory: string,
  plugins: Plugins,
  logger: Logger,
): Promise<ReadInventory> {
  let files = await readFiles([directory]);
  let definitions = load();
  let reloading: Promise<Definitions> | undefined;

  function load(): Definitions {
    if (files.unreadable.length > 0) throw new SpecError(files.unreadable);
    const loaded = definitionsOf(parseSpecs(files.sources, plugins));
    logger.info({ directory, clusters: loaded.clusters.length }, 'inventory loaded');
    return loaded;
  }

  async function reload(): Promise<Definitions> {
    const latest = await readFiles([directory]);
    if (isDeepStrictEqual(latest, files)) return definitions;
    files = latest;
    try {
      definitions = load();
    } catch (error) {
      logger.error(
        { directory, reason: messageOf(error) },
        'could not reload the inventory; the previous definitions remain in effect',
      );
    }
    return definitions;
  }

  return () => (reloading ??= reload().finally(() => (reloading = undefined)));
}
