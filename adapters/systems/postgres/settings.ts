import { z } from 'zod';
import { Address, Duration, SecretRef } from '../../../core/spec.js';
import { Size } from '../../../core/spec-values.js';
import { tlsSchema } from '../tls-settings.js';
import { BackupSettings } from './backup/settings.js';

const Tls = tlsSchema({
  rejectUnauthorized: z
    .boolean()
    .default(true)
    .describe('Reject a server whose certificate cannot be verified. Default: true.'),
});

/** https://patroni.readthedocs.io/en/latest/rest_api.html */
const PatroniSettings = z.strictObject({
  port: z
    .int()
    .min(1)
    .max(65535)
    .default(8008)
    .describe('The port of the Patroni REST API on nodes that are not listed in `addresses`. Default: 8008.'),
  addresses: z
    .record(z.string(), z.string().regex(/^\S+:\d+$/, 'host:port'))
    .default({})
    .describe('Maps node IDs to the host:port of their Patroni REST API.'),
  switchover: z
    .enum(['rollgate', 'patroni'])
    .default('rollgate')
    .describe(
      "The switchover method. With `rollgate`, rollgate puts Patroni in maintenance mode and fences the old primary. With `patroni`, rollgate calls Patroni's switchover API. Default: rollgate.",
    ),
  quickAcknowledgements: z
    .boolean()
    .default(false)
    .describe(
      'On hosts that also run etcd, enable TCP quickack on the network routes for 10 s during a switchover, which speeds up requests to etcd. Default: false.',
    ),
  login: z
    .strictObject({
      user: z.string().min(1).describe("The user name in Patroni's restapi.authentication."),
      password: SecretRef.describe(
        'A reference to the REST API password, as env:NAME or file:/absolute/path.',
      ),
    })
    .optional()
    .describe('Credentials for the Patroni REST API. Required if restapi.authentication is set.'),
  tls: Tls.optional().describe(
    "TLS settings for the Patroni REST API. Paths refer to the worker's host. Default: plain HTTP.",
  ),
});
export type PatroniSettings = z.infer<typeof PatroniSettings>;

/** `spec.settings` of a cluster whose system is `postgres`. */
export const PostgresSettings = z.strictObject({
  // docs/systems/postgres.md lists the privileges that this role needs.
  user: z.string().min(1).describe('The role rollgate connects as.'),
  password: SecretRef.optional().describe(
    'A reference to the password, as env:NAME or file:/absolute/path. Literal passwords are not allowed.',
  ),
  replication: z
    .strictObject({
      user: z.string().min(1).describe('A role with the REPLICATION attribute.'),
      password: SecretRef.optional().describe(
        'A reference to the replication password. Omit it if the hosts already have the password or do not need one.',
      ),
      sslrootcert: z
        .string()
        .regex(/^\//, 'an absolute path')
        .optional()
        .describe(
          'The CA file on the database hosts that a new replica uses to verify its upstream server. Default: the path in tls.ca.',
        ),
    })
    .optional()
    .describe(
      'The replication credentials for a new replica if the cluster has no replica to copy them from. Default: the role that rollgate connects as.',
    ),
  primaryAddress: Address.optional().describe(
    "The host:port of a virtual IP or DNS name that always points to the primary, as it appears in the replicas' primary_conninfo. Default: none.",
  ),
  database: z
    .string()
    .min(1)
    .default('postgres')
    .describe(
      'The database in which rollgate creates its temporary test tables. In a major upgrade, also the main database, which records the state of the upgrade. Default: postgres.',
    ),
  tls: Tls.optional().describe(
    "TLS settings for connections to PostgreSQL. Paths refer to the worker's host. Default: no TLS.",
  ),
  connectTimeout: Duration.default(2000).describe('The timeout for each connection attempt. Default: 2s.'),
  responseTimeout: Duration.refine((ms) => ms > 0, 'a duration greater than zero')
    .optional()
    .describe(
      "The timeout for status queries during a switchover. Default: four times the node's slowest recent response time, between 200ms and 10s. The timeout for the Patroni REST API is at least 3s.",
    ),
  prewarm: z
    .strictObject({
      for: Duration.optional().describe('The time limit, or 0s to disable the warming. Default: 30s.'),
      maxRate: Size.refine((bytes) => bytes > 0, 'a size greater than zero')
        .optional()
        .describe('The maximum amount of data to read from disk per second. Default: 250MiB.'),
    })
    .optional()
    .describe('Limits for warming the cache of the promotion candidate before a switchover.'),
  scratchSchema: z
    .string()
    .regex(/^[a-z_][a-z0-9_]{0,62}$/, 'an unquoted lowercase identifier')
    .default('rollgate')
    .describe(
      'The schema for temporary test tables (canary writes and the write probe). Each run creates the schema and drops it at the end. Default: rollgate.',
    ),
  manager: z
    .literal('patroni')
    .optional()
    .describe('The high-availability manager that starts, stops and promotes the servers. Default: none.'),
  patroni: PatroniSettings.prefault({}).describe(
    'Connection and switchover settings for clusters with `manager: patroni`.',
  ),
  backup: BackupSettings.optional().describe(
    'The backup tool. Plans check its last backup, and a major upgrade takes a backup of the new version. Default: none.',
  ),
  pgDump: z
    .string()
    .regex(/^\//, 'an absolute path')
    .optional()
    .describe(
      "The path of pg_dump on the worker's host, used for major upgrades. Its version must be at least 15, no older than the source cluster and no newer than the target cluster. Default: pg_dump on the PATH.",
    ),
  flushEachCommit: z
    .boolean()
    .optional()
    .describe(
      'Flush each commit to disk individually, instead of in batches, while this cluster receives reverse replication after a major upgrade cutover. This is faster with few concurrent writers and slower with many. Default: false.',
    ),
});
export type PostgresSettings = z.infer<typeof PostgresSettings>;
