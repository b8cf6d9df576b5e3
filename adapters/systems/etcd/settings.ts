import { z } from 'zod';
import { Address, Duration, SecretRef } from '../../../core/spec.js';
import { tlsSchema } from '../tls-settings.js';

export const EtcdSettings = z.strictObject({
  peers: z
    .record(z.string(), Address)
    .describe(
      'Map of node IDs to peer addresses (host:port), as shown in the member list. Required for every node, because rollgate identifies members by peer address.',
    ),
  tls: tlsSchema({})
    .optional()
    .describe(
      "TLS files for connecting to the members' client URLs, as paths on the worker host. If omitted, rollgate uses plain HTTP.",
    ),
  peerTls: z
    .boolean()
    .default(false)
    .describe(
      'Whether the peer URLs use HTTPS. If host.kind is local, add the etcd peer certificate flags to settings.args. Default: false.',
    ),
  user: z
    .string()
    .min(1)
    .optional()
    .describe('etcd user with the root role. Required if authentication is enabled.'),
  password: SecretRef.optional().describe(
    "Reference to the etcd user's password, as env:NAME or file:/absolute/path. Literal passwords are not accepted.",
  ),
  args: z
    .array(z.string().regex(/^--[a-z0-9-]+(=.*)?$/, 'a single flag such as --name=value'))
    .default([])
    .describe(
      'Additional flags for the members that rollgate starts directly, such as --quota-backend-bytes=8589934592.',
    ),
  scratchPrefix: z
    .string()
    .regex(/^[A-Za-z0-9._/-]+\/$/, 'a prefix that ends with a slash, such as rollgate/')
    .default('rollgate/')
    .describe(
      'Prefix of the temporary keys that rollgate writes to test replication and availability. Each run deletes its keys when it finishes. Default: rollgate/.',
    ),
  requestTimeout: Duration.default(2000).describe(
    'Timeout for an etcd request. Some requests, such as membership changes, have their own timeouts. Default: 2s.',
  ),
  maxLagEntries: z
    .int()
    .min(0)
    .default(1000)
    .describe(
      'Maximum number of Raft entries by which a member can lag behind the leader and still count as in sync. Default: 1000.',
    ),
});
export type EtcdSettings = z.infer<typeof EtcdSettings>;
