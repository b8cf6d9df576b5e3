import { z } from 'zod';
import { Duration, SecretRef } from '../../../core/spec.js';
import { tlsSchema } from '../tls-settings.js';

const Path = z.string().regex(/^\w[\w.-]*(\/\w[\w.-]*)*$/, 'a path without a leading or trailing slash');

export const VaultSettings = z.strictObject({
  token: SecretRef.describe('Reference to the Vault token, as env:NAME or file:/absolute/path.'),
  unsealKeys: z
    .array(SecretRef)
    .default([])
    .describe(
      'References to unseal key shares, one per entry. Omit them for auto-unseal or manual unsealing.',
    ),
  tls: tlsSchema({
    serverName: z
      .string()
      .min(1)
      .optional()
      .describe("Name to verify in the server certificates. Default: the host in each node's address."),
  })
    .optional()
    .describe('TLS files for the Vault API, as paths on the worker host. If omitted, TLS is not used.'),
  kv: z
    .strictObject({
      mount: Path.default('secret').describe('Mount path of a KV engine of version 1 or 2. Default: secret.'),
      path: Path.default('rollgate').describe('Path within the mount. Default: rollgate.'),
    })
    .prefault({})
    .describe('Location of the temporary secrets for canary and probe writes.'),
  switchover: z
    .enum(['shutdown', 'step-down'])
    .optional()
    .describe('How an upgrade replaces the active node. Default: shutdown, as upstream requires.'),
  requestTimeout: Duration.default(2000).describe('Timeout for querying the status of a node. Default: 2s.'),
});
export type VaultSettings = z.infer<typeof VaultSettings>;
