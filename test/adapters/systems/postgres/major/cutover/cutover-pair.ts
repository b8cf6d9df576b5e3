import { Client } from 'pg';
import {
  type Direction,
  type EffectContext,
  type MigrationFacet,
  type Pair,
  passedFrom,
  type PassedValidation,
  senderOf,
  type Side,
} from '../../../../../../core/index.js';
import { createSamplePair, type SamplePair } from '../../../../../../lab/postgres/sample-pair.js';
import { createExport } from '../../../../../../adapters/systems/postgres/major/export.js';
import {
  createMigration,
  prepareClusters,
} from '../../../../../../adapters/systems/postgres/major/migration.js';
import { copyRoles } from '../../../../../../adapters/systems/postgres/major/roles.js';
import {
  createStream,
  type StreamFacet,
} from '../../../../../../adapters/systems/postgres/major/stream/stream.js';
import { fenceBypass } from '../../../../../../adapters/systems/postgres/server/objects.js';
import {
  createSessions,
  type Sessions,
} from '../../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../../adapters/registry/secrets.js';

/**
 * Running source and target clusters for cutover tests. Both have the same empty tables and sequences. Only
 * the source has the application's roles, and replication has not started.
 */
export interface CutoverPair {
  readonly sample: SamplePair;
  readonly pair: Pair;
  readonly sessions: Sessions;
  readonly stream: StreamFacet;
  readonly change: MigrationFacet;
  readonly ctx: EffectContext;
  /** Runs a statement as rollgate's superuser, bypassing the fence. */
  sql<T extends object>(side: Side, statement: string, values?: readonly unknown[]): Promise<T[]>;
  /** Opens a session as an application role, to which the fence applies. */
  login(side: Side, role: string): Promise<Client>;
  /** Creates the bookkeeping tables and the DDL guard, exports a snapshot, and copies the roles. */
  exported(): Promise<void>;
  destroy(): Promise<void>;
}

const schema = `
  CREATE TABLE orders (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, writer int NOT NULL, seq int NOT NULL,
    ticket bigint NOT NULL, at timestamptz NOT NULL DEFAULT clock_timestamp());
  CREATE TABLE notes (id int PRIMARY KEY, text text);
  CREATE TABLE events (word text);
  ALTER TABLE events REPLICA IDENTITY FULL;
  CREATE SEQUENCE tickets INCREMENT BY 5;
  CREATE SEQUENCE downwards INCREMENT BY -1 MAXVALUE 100 MINVALUE -100 START 50;
  CREATE SEQUENCE "Never Used" START 7;
  CREATE SEQUENCE nearly_out MAXVALUE 10`;

const ownershipAndGrants = `
  ALTER TABLE orders OWNER TO owner; ALTER TABLE notes OWNER TO owner; ALTER TABLE events OWNER TO owner; ALTER SEQUENCE tickets OWNER TO owner;
  GRANT SELECT, INSERT, UPDATE, DELETE ON orders, notes TO app; GRANT USAGE ON SEQUENCE tickets TO app`;

const rolePassword = 'of-the-test';

export async function createCutoverPair(
  options: Parameters<typeof createSamplePair>[0] = {},
): Promise<CutoverPair> {
  const sample = await createSamplePair(options);
  const { pair } = sample;
  const sessions = createSessions(createSecretResolver());
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'run-under-test',
  };
  const connection = (side: Side): ReturnType<SamplePair['source']['connection']> =>
    sample[side].connection(pair[side].nodes[0]?.id ?? '');
  const sql: CutoverPair['sql'] = async <T extends object>(
    side: Side,
    statement: string,
    values: readonly unknown[] = [],
  ) => {
    const client = new Client({
      ...connection(side),
      application_name: 'rollgate test',
      options: fenceBypass,
    });
    client.on('error', () => undefined);
    try {
      await client.connect();
      return (await client.query<T>(statement, [...values])).rows;
    } finally {
      await client.end();
    }
  };
  for (const role of [
    'app LOGIN',
    'owner LOGIN',
    'root LOGIN SUPERUSER',
    'locked NOLOGIN',
    '"Odd Name" LOGIN',
  ]) {
    await sql('source', `CREATE ROLE ${role} PASSWORD '${rolePassword}'`);
  }
  for (const side of ['source', 'destination'] as const) {
    await sql(side, schema);
    // The default reconnect interval of 5 seconds would dominate the test duration.
    await sql(side, "ALTER SYSTEM SET wal_retrieve_retry_interval = '50ms'");
    await sql(side, 'SELECT pg_reload_conf()');
  }
  await sql('source', ownershipAndGrants);

  return {
    sample,
    pair,
    sessions,
    ctx,
    sql,
    stream: createStream(sessions),
    change: createMigration(sessions),
    async login(side, role) {
      const client = new Client({ ...connection(side), options: '', user: role, password: rolePassword });
      client.on('error', () => undefined);
      await client.connect();
      return client;
    },
    async exported() {
      await prepareClusters(sessions, pair, ctx);
      await createExport({ sessions })(pair, ctx);
      await copyRoles(sessions, pair, ctx);
      await sql('destination', ownershipAndGrants);
    },
    destroy: () => sample.destroy(),
  };
}

/** Returns a fake passed validation, which `cutOver` requires as an argument. */
export function validated(direction: Direction): PassedValidation {
  const passed = passedFrom({
    id: `test-${direction}`,
    cut: 'test',
    position: { offset: 1, text: '0/1' },
    tables: 1,
    differing: [],
    rows: 0,
    mismatches: 0,
    writePauseMs: 0,
    startedAt: new Date(0).toISOString(),
    endedAt: new Date(0).toISOString(),
  });
  if (!passed) throw new Error('not passed');
  return passed;
}

/** Returns whether each application role has `LOGIN`, by role name. */
export const readLogins = async (clusters: CutoverPair, side: Side): Promise<Record<string, boolean>> =>
  Object.fromEntries(
    (
      await clusters.sql<{ name: string; login: boolean }>(
        side,
        "SELECT rolname AS name, rolcanlogin AS login FROM pg_roles WHERE rolname !~ '^pg_' AND rolname NOT IN ('rollgate', 'rollgate_apply', 'replicator')",
      )
    ).map((row) => [row.name, row.login]),
  );

/** Returns the cluster's muted publications, which publish no operations. */
export const mutedPublications = async (clusters: CutoverPair, side: Side): Promise<string[]> =>
  (
    await clusters.sql<{ name: string }>(
      side,
      'SELECT pubname AS name FROM pg_publication WHERE NOT (pubinsert OR pubupdate OR pubdelete OR pubtruncate)',
    )
  ).map((row) => row.name);

/** Makes a direction's publication publish all operations. Normally only unfencing the publisher does so. */
export const unmuteManually = (clusters: CutoverPair, direction: Direction): Promise<unknown> =>
  clusters.sql(
    senderOf(direction),
    `SET rollgate.migration = 'on';
     ALTER PUBLICATION rollgate_${direction} SET (publish = 'insert, update, delete, truncate')`,
  );
