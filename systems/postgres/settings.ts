import { z } from 'zod';
import { Address, Duration, SecretRef } from '../../core/spec.js';
import { tlsFiles } from '../tls-settings.js';

const tlsSettings = {
  ...tlsFiles,
  rejectUnauthorized: z
    .boolean()
    .default(true)
    .describe('Refuse a server whose certificate cannot be verified. Default true.'),
};

/** How the REST API of Patroni is reached: https://patroni.readthedocs.io/en/latest/rest_api.html */
const PatroniSettings = z.strictObject({
  port: z
    .int()
    .min(1)
    .max(65535)
    .default(8008)
    .describe('Where its REST API listens, on every node that addresses does not name. Default 8008.'),
  addresses: z
    .record(z.string(), z.string().regex(/^\S+:\d+$/, 'host:port'))
    .default({})
    .describe('Node id → host:port of its REST API.'),
  switchover: z
    .enum(['rollgate', 'patroni'])
    .default('rollgate')
    .describe(
      'Who moves the primary: rollgate, behind a fence in the maintenance mode, or Patroni by its own switchover. Default rollgate.',
    ),
  quickAcknowledgements: z
    .boolean()
    .default(false)
    .describe(
      'On hosts that also run etcd, set quickack on the kernel routes for 10 s during a switchover. Default false.',
    ),
  login: z
    .strictObject({
      user: z.string().min(1).describe('As in restapi.authentication of Patroni.'),
      password: SecretRef.describe('A reference to its password, env:NAME or file:/absolute/path.'),
    })
    .optional()
    .describe('For what changes something, where restapi.authentication is set.'),
  tls: z
    .strictObject(tlsSettings)
    .optional()
    .describe("TLS to the REST API; absent: plain HTTP. Paths are on the worker's host."),
});
export type PatroniSettings = z.infer<typeof PatroniSettings>;

/** `spec.settings` of a cluster whose system is `postgres`. */
export const PostgresSettings = z.strictObject({
  // docs/systems/postgres-switchover.md has the privileges that it needs.
  user: z.string().min(1).describe('The role rollgate connects as.'),
  password: SecretRef.optional().describe(
    'A reference to the password, env:NAME or file:/absolute/path; never the password itself.',
  ),
  replication: z
    .strictObject({
      user: z.string().min(1).describe('A role with REPLICATION.'),
      password: SecretRef.optional().describe(
        'A reference to its password; absent: the machines have it, or need none.',
      ),
      sslrootcert: z
        .string()
        .regex(/^\//, 'an absolute path')
        .optional()
        .describe(
          'CA file on the database hosts, with which a new replica verifies its upstream. Default: the path in tls.ca.',
        ),
    })
    .optional()
    .describe("Whom the first replica that a growth adds logs in as. Default: rollgate's own role."),
  primaryAddress: Address.optional().describe(
    'host:port of a virtual IP or DNS name that follows the primary, as the replicas have it in primary_conninfo. Default: none.',
  ),
  database: z
    .string()
    .min(1)
    .default('postgres')
    .describe('Database that the scratch schema is made in. Default postgres.'),
  tls: z
    .strictObject(tlsSettings)
    .optional()
    .describe("TLS to the servers; absent: none. Paths are on the worker's host."),
  connectTimeout: Duration.default(2000).describe('How long one connection attempt may take. Default 2s.'),
  responseTimeout: Duration.refine((ms) => ms > 0, 'a duration greater than zero')
    .optional()
    .describe(
      'How long a node may take to answer a status query during a switchover. Default: four times its slowest recent response, from 200ms to 10s. The REST API of Patroni gets at least 3s.',
    ),
  scratchSchema: z
    .string()
    .regex(/^[a-z_][a-z0-9_]{0,62}$/, 'a plain lower-case identifier')
    .default('rollgate')
    .describe(
      'Schema for canaries and the write ledger; made by the run and removed by it. Default rollgate.',
    ),
  manager: z
    .literal('patroni')
    .optional()
    .describe('What starts, stops and promotes the servers by itself; absent: nothing does.'),
  patroni: PatroniSettings.prefault({}).describe('How Patroni is reached, with manager: patroni.'),
  pgDump: z
    .string()
    .regex(/^\//, 'an absolute path')
    .optional()
    .describe(
      "Path of pg_dump on the worker's host, for a storage migration; at least of 15 and of the source's version, at most of the destination's. Default: pg_dump on the PATH.",
    ),
  flushEachCommit: z
    .boolean()
    .optional()
    .describe(
      'While it is kept current after the cutover of a major upgrade, it flushes each commit by itself: quicker for few writers, slower for many. Default false.',
    ),
});
export type PostgresSettings = z.infer<typeof PostgresSettings>;
