import { z } from 'zod';

/**
 * Extracts the path of the data directory from a node's `host` settings, for any host kind. The result is
 * undefined if neither `dataDir` nor `directory` is set.
 *
 * `directory` is the node's base directory, which by default contains the data in `data`.
 */
export const DataDirectory = z
  .looseObject({ directory: z.string().optional(), dataDir: z.string().optional() })
  .transform((host) => host.dataDir ?? (host.directory === undefined ? undefined : `${host.directory}/data`));
