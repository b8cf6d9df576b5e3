import { isAbsolute, resolve } from 'node:path';
import { z } from 'zod';

/** rollgate may replace the files at a configured path, so the path must be unambiguous. */
export const AbsolutePath = z
  .string()
  .refine(
    (path) =>
      isAbsolute(path) && resolve(path) !== '/' && !path.split('/').includes('..') && !/\p{Cc}/u.test(path),
    'an absolute path that is not / and does not contain ".."',
  );

/** As with `useradd`, the name can end in `$`. */
export const UserName = z.string().regex(/^[A-Za-z_][A-Za-z0-9_.-]*\$?$/, 'a user name');

/**
 * A name that rollgate passes to a command as one argument, such as a systemd unit, a package or an SSH
 * destination. A leading `-` is rejected, because the command would read the name as an option.
 *
 * The regex is published in the JSON Schema of the cluster file. Control characters (`\p{Cc}`) are checked
 * outside it, because some schema validators do not support that syntax.
 */
export const NameArgument = z
  .string()
  .regex(/^[^\s-]\S*$/, 'a value that contains no spaces and does not start with "-"')
  .refine((word) => !/\p{Cc}/u.test(word), 'a value without control characters');
/** An executable followed by its arguments, such as `[docker, exec, -i, db-1]`. */
export const Command = z.array(z.string().min(1)).min(1);

/** The `machine` setting, which specifies how the worker connects to a host. */
export const HostConnection = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('local').describe('Run commands directly on the worker host.') }),
  z.strictObject({
    kind: z.literal('ssh').describe("Connect with OpenSSH, using the worker's SSH configuration and keys."),
    destination: NameArgument.describe(
      'SSH destination: a host name, user@host, or an alias from the SSH configuration.',
    ),
    config: AbsolutePath.optional().describe('SSH configuration file to use instead of the default files.'),
  }),
  z.strictObject({
    kind: z
      .literal('command')
      .describe('Connect through a custom command that forwards standard input and output.'),
    command: Command.describe(
      'Executable and arguments, for example [docker, exec, -i, db-1]. rollgate appends the command to run on the host.',
    ),
  }),
]);
export type HostConnection = z.infer<typeof HostConnection>;
