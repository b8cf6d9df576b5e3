import { z } from 'zod';
import { Duration } from '../../../../core/spec.js';
import { AbsolutePath, Command, HostConnection, NameArgument, UserName } from '../../../shell/settings.js';

/* The command line loads this module, so it must not import the adapter. */

const maxAge = Duration.default(8 * 86_400_000).describe(
  'The age above which the plan reports the last backup as too old. Default: 8d.',
);

const backupHost = {
  machine: HostConnection.describe('How the worker connects to the host.'),
  user: UserName.describe('The operating system user that takes the backups.'),
};

const rootFiles = z
  .array(AbsolutePath)
  .optional()
  .describe(
    'The pgBackRest configuration files that contain the data directory and that only root can write. `rollgate host-access` permits editing them.',
  );

const PgBackRestSettings = z.strictObject({
  tool: z.literal('pgbackrest').describe('Use pgBackRest.'),
  maxAge,
  stanza: NameArgument.optional().describe(
    'The name of the stanza. Default: as in archive_command, or the name of the cluster for a standby copy without one.',
  ),
  config: AbsolutePath.optional().describe(
    'The value of the --config option. Default: as in archive_command.',
  ),
  executable: AbsolutePath.optional().describe('The path of pgbackrest. Default: as in archive_command.'),
  rootFiles,
  repositoryHost: z
    .strictObject({ ...backupHost, rootFiles })
    .optional()
    .describe('The dedicated repository host. A major upgrade requires it if pgBackRest uses one.'),
});
export type PgBackRestSettings = z.infer<typeof PgBackRestSettings>;

const CommandSettings = z.strictObject({
  tool: z.literal('commands').describe('Use any other backup tool through commands.'),
  maxAge,
  latest: Command.describe(
    'Prints the time at which the last backup finished, in ISO 8601 format with a time zone or in Unix seconds. Prints nothing if there is no backup.',
  ),
  take: Command.describe('Takes a full backup, and exits when it is complete.'),
  running: Command.optional().describe('Exits with 0 if a backup is running, and with 1 if none is.'),
  handOver: Command.optional().describe(
    'Prepares the tool for the new major version, which is already running. It is called several times.',
  ),
  host: z
    .strictObject(backupHost)
    .optional()
    .describe(
      "The host on which the commands run. Default: the primary's host, as the PostgreSQL system user.",
    ),
});
export type CommandSettings = z.infer<typeof CommandSettings>;

export const BackupSettings = z.discriminatedUnion('tool', [PgBackRestSettings, CommandSettings]);
export type BackupSettings = z.infer<typeof BackupSettings>;

/** Atomically replaces the text of a file with the standard input, and keeps its owner and mode. */
export const replaceAsRoot = (file: string): string[] => [
  'sed',
  '-n',
  '-i',
  '--follow-symlinks',
  '1r/dev/stdin',
  file,
];
