import { isAbsolute, resolve } from 'node:path';
import { z } from 'zod';

/** What is in such a place may be replaced: it must not be another one than it looks like. */
export const AbsolutePath = z
  .string()
  .refine(
    (path) =>
      isAbsolute(path) && resolve(path) !== '/' && !path.split('/').includes('..') && !/\p{Cc}/u.test(path),
    'an absolute path that is not / and does not contain ".."',
  );

export const UserName = z.string().regex(/^[A-Za-z_][A-Za-z0-9_.-]*\$?$/, 'a user name');

/** It begins no option of a command. Some readers of the JSON Schema take its pattern without the flag `u`, where `\p{Cc}` means something else. */
export const Word = z
  .string()
  .regex(/^[^\s-]\S*$/, 'a value that contains no spaces and does not start with "-"')
  .refine((word) => !/\p{Cc}/u.test(word), 'a value without control characters');
export const Command = z.array(z.string().min(1)).min(1);

/** Where the machine is, and how a program is run there. */
export const Reach = z.discriminatedUnion('kind', [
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
export type Reach = z.infer<typeof Reach>;
