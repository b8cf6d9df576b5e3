import { z } from 'zod';
import { Duration, SecretRef } from '../../../core/spec.js';

export const ProgramSettings = z.strictObject({
  adapter: z
    .array(z.string().min(1))
    .min(1)
    .refine(([program = '']) => program.startsWith('/') || !program.includes('/'), {
      error: 'an absolute path, or the name of an executable on the PATH',
    })
    .describe(
      'Adapter executable and its arguments. rollgate appends the operation name, such as observe, as the last argument.',
    ),
  nodeAdapter: z
    .array(z.string().min(1))
    .min(1)
    .optional()
    .describe(
      'Adapter executable and its arguments on the host of a standalone node, for the operations inspect and seed. Default: the value of adapter.',
    ),
  runs: z
    .enum(['worker', 'node'])
    .default('worker')
    .describe(
      'Where the adapter runs: on the worker host (worker) or on the host of the node being queried (node).',
    ),
  process: z
    .string()
    .regex(/^[^\s/]+$/, 'an executable name without a directory')
    .describe('Name of the server process, as shown by `ps -o comm`.'),
  stopSignal: z
    .enum(['SIGTERM', 'SIGINT', 'SIGQUIT'])
    .default('SIGTERM')
    .describe('Signal that shuts down a node cleanly.'),
  parameters: z
    .record(z.string(), z.unknown())
    .default({})
    .describe('Custom values that are passed to the adapter unchanged.'),
  secrets: z
    .record(z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/, 'the name of an environment variable'), SecretRef)
    .default({})
    .describe(
      "Maps environment variable names to secret references. rollgate sets these variables in the adapter's environment.",
    ),
  answerWithin: Duration.default(2000).describe(
    'Timeout for adapter calls such as observe, write and read. Calls that reconfigure the cluster have separate timeouts. Default: 2s.',
  ),
  storageWithin: Duration.default(3_600_000).describe(
    'Timeout for each adapter call that processes all of the data: fill, inspect, seed, and the calls of a storage change. Default: 1h.',
  ),
  maxLag: z
    .int()
    .min(0)
    .default(1000)
    .describe(
      'Maximum replication lag, in log entries, at which a replica is considered in sync. Default: 1000.',
    ),
  keyPrefix: z
    .string()
    .regex(/^[A-Za-z0-9._/-]+\/$/, 'a prefix that ends with a slash, such as rollgate/')
    .default('rollgate/')
    .describe(
      'Prefix of the temporary keys that rollgate writes to test replication and availability. Default: rollgate/.',
    ),
});
export type ProgramSettings = z.infer<typeof ProgramSettings>;
