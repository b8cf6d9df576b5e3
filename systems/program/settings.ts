import { z } from 'zod';
import { Duration, SecretRef } from '../../core/spec.js';

/** `spec.settings` of a cluster whose system is `program`: one that an adapter program of the user's speaks for. */
export const ProgramSettings = z.strictObject({
  adapter: z
    .array(z.string().min(1))
    .min(1)
    .refine(([program = '']) => program.startsWith('/') || !program.includes('/'), {
      error: 'a program by its absolute path, or by its name on the PATH',
    })
    .describe('The adapter: program and arguments. What it is asked follows as the last argument.'),
  runs: z
    .enum(['worker', 'node'])
    .default('worker')
    .describe('Where the adapter is run: on the host of the worker, or of the node that is asked about.'),
  process: z
    .string()
    .regex(/^[^\s/]+$/, 'the name of a program, without its directory')
    .describe('The name of the program that a node runs, as `ps -o comm` shows it.'),
  stopSignal: z
    .enum(['SIGTERM', 'SIGINT', 'SIGQUIT'])
    .default('SIGTERM')
    .describe('What ends a node cleanly.'),
  parameters: z
    .record(z.string(), z.unknown())
    .default({})
    .describe('Anything that the adapter needs; it is handed over as it is.'),
  secrets: z
    .record(z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/, 'the name of an environment variable'), SecretRef)
    .default({})
    .describe('Environment variable of the adapter → reference to the secret that is put there.'),
  answerWithin: Duration.default(2000).describe(
    'How long the adapter may take for a look, a write or a read; for changes the time-outs of the run hold. Default 2s.',
  ),
  storageWithin: Duration.default(3_600_000).describe(
    'How long the adapter may take for one step of a change of storage, such as an export. Default 1h.',
  ),
  maxLag: z
    .int()
    .min(0)
    .default(1000)
    .describe(
      'A node further behind the primary than this many entries does not count as in sync. Default 1000.',
    ),
  keyPrefix: z
    .string()
    .regex(/^[A-Za-z0-9._/-]+\/$/, 'a prefix such as rollgate/, that ends with a slash')
    .default('rollgate/')
    .describe('Of the keys for canaries and the write ledger. Default rollgate/.'),
});
export type ProgramSettings = z.infer<typeof ProgramSettings>;
