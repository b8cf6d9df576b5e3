import { isAbsolute, resolve } from 'node:path';
import { z } from 'zod';

/* The parts of the cluster file schema that host and routing settings share. */

/** rollgate may replace the files at a configured path, so the path must be unambiguous. */
export const AbsolutePath = z
  .string()
  .refine(
    (path) =>
      isAbsolute(path) && resolve(path) !== '/' && !path.split('/').includes('..') && !/\p{Cc}/u.test(path),
    'an absolute path that is not / and does not contain ".."',
  );

export const UserName = z.string().regex(/^[A-Za-z_][A-Za-z0-9_.-]*\$?$/, 'a user name');

/**
 * A command argument that cannot be mistaken for an option. Control characters are checked separately,
 * because some JSON Schema validators compile patterns without the `u` flag, which `\p{Cc}` needs.
 */
export const Word = z
  .string()
  .regex(/^[^\s-]\S*$/, 'a value that contains no spaces and does not start with "-"')
  .refine((word) => !/\p{Cc}/u.test(word), 'a value without control characters');
export const Command = z.array(z.string().min(1)).min(1);

/** The `machine` setting, which specifies how the worker connects to a host. */
export const HostConnection = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('local').describe('Run commands directly on the worker host.') }),
  z.strictObject({
    kind: z.literal('ssh').describe("Connect with OpenSSH, using the worker's SSH configuration and keys."),
    destination: Word.describe(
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
