import { z } from 'zod';
import { AbsolutePath, UserName } from '../../shell/settings.js';

export const LocalHostSettings = z.strictObject({
  kind: z
    .literal('local')
    .describe('Run the server as a process that rollgate starts directly on the worker host.'),
  directory: AbsolutePath.describe(
    "Directory for the node's installed versions, its server log and rollgate's state files.",
  ),
  dataDir: AbsolutePath.optional().describe(
    'Path of the data directory. Default: the "data" subdirectory of host.directory.',
  ),
  runAs: UserName.optional().describe(
    "User to run the server as when the worker runs as root. Default: the worker's user.",
  ),
});
export type LocalHostSettings = z.infer<typeof LocalHostSettings>;
