import { z } from 'zod';

/** `directory` is the node's base directory, which by default contains the data in `data`. */
export const DataDirectory = z
  .looseObject({ directory: z.string().optional(), dataDir: z.string().optional() })
  .transform((host) => host.dataDir ?? (host.directory === undefined ? undefined : `${host.directory}/data`));
