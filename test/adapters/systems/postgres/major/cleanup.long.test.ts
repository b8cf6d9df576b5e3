import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { nodeSpec, RollgateError, type Side } from '../../../../../core/index.js';
import { createSampleCluster } from '../../../../../lab/postgres/cluster.js';
import { loseNode, sampleLaunch, startAgain, until } from '../../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../../adapters/hosts/local/host.js';
import { createAccept } from '../../../../../adapters/systems/postgres/major/finalize.js';
import { openSurvivor } from '../../../../../adapters/systems/postgres/major/cutover/open-survivor.js';
import { createDiscard } from '../../../../../adapters/systems/postgres/major/discard.js';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { createStream } from '../../../../../adapters/systems/postgres/major/stream/stream.js';
import type { Sessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { type CopyingPair, createCopyingPair, nodeOf, richSchema } from './copying-pair.js';
import { validated } from './cutover/cutover-pair.js';

let real: CopyingPair;
let before: Record<Side, Listing>;
beforeEach(async () => {
  real = await createCopyingPair();
  for (const statement of [
    "ALTER SYSTEM SET wal_retrieve_retry_interval = '50ms'",
    'SELECT pg_reload_conf()',
  ])
    for (const side of ['source', 'destination'] as const) await real.sql(side, statement);
  await real.withClient('source', (client) => client.query(richSchema));
  before = { source: await listing('source'), destination: await listing('destination') };
});
afterEach(() => real.sample.destroy());

type Listing = Readonly<Record<string, readonly string[]>>;

/** Lists every kind of catalog entry that a migration could leave behind. */
async function listing(side: Side): Promise<Listing> {
  const [row] = await real.sql<Listing>(
    side,
    `SELECT ARRAY(SELECT slot_name::text FROM pg_replication_slots ORDER BY 1) AS slots,
            ARRAY(SELECT pubname::text FROM pg_publication ORDER BY 1) AS publications,
            ARRAY(SELECT subname::text FROM pg_subscription ORDER BY 1) AS subscriptions,
            ARRAY(SELECT roname FROM pg_replication_origin ORDER BY 1) AS origins,
            ARRAY(SELECT tgrelid::regclass || ' ' || tgname FROM pg_trigger WHERE NOT tgisinternal ORDER BY 1) AS triggers,
            ARRAY(SELECT evtname::text FROM pg_event_trigger ORDER BY 1) AS "eventTriggers",
            ARRAY(SELECT nspname || ' ' || pg_get_userbyid(nspowner) || ' ' || coalesce(nspacl::text, '') || ' ' || coalesce(obj_description(oid, 'pg_namespace'), '')
                    FROM pg_namespace WHERE nspname NOT LIKE 'pg\\_t%' ORDER BY 1) AS schemas,
            ARRAY(SELECT concat_ws(' ', relkind, relnamespace::regnamespace, relname, relreplident, pg_get_userbyid(relowner), relacl)
                    FROM pg_class WHERE oid >= 16384 AND relnamespace <> 'pg_toast'::regnamespace ORDER BY 1) AS relations,
            ARRAY(SELECT oid::regprocedure::text FROM pg_proc WHERE oid >= 16384 ORDER BY 1) AS routines,
            ARRAY(SELECT extname::text FROM pg_extension ORDER BY 1) AS extensions,
            ARRAY(SELECT to_jsonb(a)::text FROM (SELECT oid::int * 0 AS none, rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin,
                    rolreplication, rolbypassrls, rolconnlimit, rolpassword, rolvaliduntil, shobj_description(oid, 'pg_authid') FROM pg_authid) a ORDER BY 1) AS roles,
            ARRAY(SELECT roleid::regrole || ' ' || member::regrole || ' ' || admin_option FROM pg_auth_members ORDER BY 1) AS members,
            ARRAY(SELECT setdatabase || ' ' || setrole || ' ' || setconfig::text FROM pg_db_role_setting ORDER BY 1) AS "roleSettings",
            ARRAY(SELECT concat_ws(' ', datname, pg_get_userbyid(datdba), (SELECT array_agg(x::text ORDER BY x::text) FROM aclexplode(coalesce(datacl, acldefault('d', datdba))) x), datconnlimit, shobj_description(oid, 'pg_database')) FROM pg_database ORDER BY 1) AS databases,
            ARRAY(SELECT name || ' = ' || setting FROM pg_settings WHERE source = 'configuration file' ORDER BY 1) AS settings,
            ARRAY(SELECT application_name FROM pg_stat_activity WHERE application_name LIKE 'rollgate hold%') AS held`,
  );
  if (!row) throw new Error('no listing');
  return row;
}

async function copied(): Promise<void> {
  const { steps, pair, ctx } = real;
  await steps.prepare(pair, ctx);
  const cut = await steps.exportAt(pair, ctx);
  await steps.createSchema(pair, ctx);
  await real.copyAll(cut);
  await steps.finishSchema(pair, ctx);
  await createStream(real.sessions).startStream(pair, 'forward', { synchronous: false }, ctx);
}

async function cutOver(): Promise<void> {
  const { pair, ctx, sessions } = real;
  const change = createMigration(sessions);
  await createStream(sessions).startStream(pair, 'back', { synchronous: true }, ctx);
  const fence = await change.fence(pair, 'forward', { maxWritePauseMs: 15_000, timeoutMs: 20_000 }, ctx);
  await change.cutOver(pair, 'forward', fence, validated('forward'), ctx);
  await createStream(sessions).stopStream(pair, 'forward', ctx);
}

const accept = (without?: 'source') => createAccept(real.sessions)(real.pair, { without }, real.ctx);
const discard = () => createDiscard(real.sessions)(real.pair, real.ctx);

/** Kills the cluster's primary and leaves it down. */
async function kill(side: Side): Promise<void> {
  const host = createLocalHost();
  const node = nodeSpec(real.pair[side], nodeOf[side]);
  const now = await host(node).lifecycle.status(sampleLaunch(node), real.ctx);
  if (now.kind !== 'running') throw new Error(`${side} does not run`);
  process.kill(now.pid, 'SIGKILL');
  await until(
    'it is gone',
    async () => (await host(node).lifecycle.status(sampleLaunch(node), real.ctx)).kind === 'stopped',
  );
}

/** A retired source keeps the fence among the settings of its database. */
const fenced = (source: Listing) => ({
  ...source,
  roleSettings: source.roleSettings?.map((row) =>
    row.replace(
      /^(\d+ 0 .*)}$/,
      String.raw`$1,"local_preload_libraries=\"database is fenced by rollgate\""}`,
    ),
  ),
});

describe('R-MIG-5: discarding a migration', () => {
  it('restores both clusters idempotently, even while the source is fenced', async () => {
    await copied();
    const change = createMigration(real.sessions);
    await createStream(real.sessions).startStream(real.pair, 'back', { synchronous: true }, real.ctx);
    await change.fence(real.pair, 'forward', { maxWritePauseMs: 15_000, timeoutMs: 20_000 }, real.ctx);
    expect(await listing('source')).not.toEqual(before.source);
    await discard();
    expect(await listing('source')).toEqual(before.source);
    expect(await listing('destination')).toEqual(before.destination);
    await discard();
    expect(await listing('source')).toEqual(before.source);
    expect(await listing('destination')).toEqual(before.destination);
    // A new migration can start afterward and be discarded too.
    await copied();
    await discard();
    expect(await listing('destination')).toEqual(before.destination);
  });

  it('restores both clusters after a failback has fenced the target', async () => {
    await copied();
    await cutOver();
    const { pair, ctx, sessions } = real;
    const change = createMigration(sessions);
    await createStream(sessions).startStream(pair, 'forward', { synchronous: false }, ctx);
    const fence = await change.fence(pair, 'back', { maxWritePauseMs: 15_000, timeoutMs: 20_000 }, ctx);
    await change.cutOver(pair, 'back', fence, validated('back'), ctx);
    await createStream(sessions).stopStream(pair, 'back', ctx);
    await discard();
    expect(await listing('source')).toEqual(before.source);
    expect(await listing('destination')).toEqual(before.destination);
  });

  it('PRIMARY_MOVED: fails once the target accepts writes', async () => {
    await copied();
    await cutOver();
    await expect(discard()).rejects.toMatchObject({ code: 'PRIMARY_MOVED' });
    await expect(accept()).resolves.toBeUndefined();
  });

  it('cleans up a source that returns after acceptance, and keeps it fenced', async () => {
    await copied();
    await cutOver();
    const roles = (await listing('source')).roles;
    await loseNode(real.sample.source, nodeOf.source);
    await accept('source');
    const accepted = await listing('destination');
    await startAgain(real.sample.source, nodeOf.source);
    await until('A answers', async () => (await listing('source')).roles !== undefined);
    await expect(
      createMigration(real.sessions).unfence(real.pair, 'forward', real.ctx),
    ).rejects.toMatchObject({
      code: 'PRIMARY_MOVED',
    });
    await discard();
    await discard();
    expect(await listing('source')).toEqual({ ...fenced(before.source), roles });
    expect(await listing('destination')).toEqual(accepted);
  });

  it('PRIMARY_MOVED: fails if the given target is not the cluster that took over', async () => {
    await copied();
    await cutOver();
    const seen = await listing('source');
    const options = { prefix: 'other', nodes: 1, version: '18.4', synchronous: null } as const;
    const other = await createSampleCluster({ ...options, artifacts: ['18.4'], logical: true });
    try {
      const pair = { ...real.pair, destination: other.cluster };
      await expect(createDiscard(real.sessions)(pair, real.ctx)).rejects.toMatchObject({
        code: 'PRIMARY_MOVED',
      });
    } finally {
      await other.destroy();
    }
    expect(await listing('source')).toEqual(seen);
  });

  it('rejects and preserves objects created on the target after planning', async () => {
    const { pair, ctx, sessions, steps, sql } = real;
    const refused = { code: 'SYSTEM_REFUSED', message: expect.stringContaining('theirs') as string };
    await steps.prepare(pair, ctx);
    await steps.exportAt(pair, ctx);
    await sql(
      'destination',
      'CREATE SCHEMA theirs; CREATE TABLE theirs.kept AS SELECT generate_series(1, 1000) AS id',
    );
    await expect(steps.createSchema(pair, ctx)).rejects.toMatchObject(refused);
    await discard();
    expect(await sql('destination', 'SELECT count(*)::int FROM theirs.kept')).toEqual([{ count: 1000 }]);
    // If the objects already exist, the migration does not start.
    await expect(createMigration(sessions).prepare(pair, ctx)).rejects.toMatchObject(refused);
    await sql('destination', 'DROP SCHEMA theirs CASCADE');
    expect(await listing('source')).toEqual(before.source);
    expect(await listing('destination')).toEqual(before.destination);
  });

  it('a retry cleans up a target that was briefly unreachable', async () => {
    await copied();
    let asked = 0;
    const sessions: Sessions = {
      ...real.sessions,
      withClient: (cluster, ...rest) =>
        cluster.name === real.pair.destination.name && (asked += 1) === 1
          ? Promise.reject(new RollgateError('SYSTEM_UNREACHABLE', 'B is started', 'Wait.'))
          : real.sessions.withClient(cluster, ...rest),
    };
    const again = createDiscard(sessions);
    await expect(again(real.pair, real.ctx)).rejects.toMatchObject({
      code: 'SYSTEM_UNREACHABLE',
      retryable: true,
    });
    await again(real.pair, real.ctx);
    expect(await listing('destination')).toEqual(before.destination);
  });

  it('restores the source if the target is down, and names possible leftovers', async () => {
    await copied();
    await kill('destination');
    await expect(discard()).rejects.toMatchObject({
      code: 'SYSTEM_UNREACHABLE',
      remedy: expect.stringContaining('rollgate_forward') as string,
    });
    expect(await listing('source')).toEqual(before.source);
  });
});

describe('R-MIG-2: accepting a migration', () => {
  it('cleans up both clusters, keeps the source fenced, and preserves logins on the target', async () => {
    await copied();
    await expect(accept()).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    await cutOver();
    await accept();
    await accept();
    const source = await listing('source');
    const closed = (list: readonly string[] | undefined): string[] =>
      (list ?? []).map((role) =>
        // Standbys must still be able to log in.
        /"rolname": "(rollgate|replicator)"/.test(role)
          ? role
          : role.replace('"rolcanlogin": true', '"rolcanlogin": false'),
      );
    expect(source).toEqual({ ...fenced(before.source), roles: closed(before.source.roles) });
    const destination = await listing('destination');
    for (const kind of ['slots', 'subscriptions', 'origins', 'eventTriggers', 'held'])
      expect([kind, destination[kind]]).toEqual([kind, before.destination[kind]]);
    expect((destination.schemas ?? []).filter((name) => name.startsWith('rollgate'))).toEqual([]);
    const mayLogIn = (list: readonly string[] | undefined): string[] =>
      (list ?? [])
        .map((role) => JSON.parse(role) as { rolname: string; rolcanlogin: boolean })
        .filter((role) => role.rolcanlogin)
        .map((role) => role.rolname);
    expect(mayLogIn(destination.roles)).toEqual(mayLogIn(before.source.roles));
  });

  it('fails while commits wait for the source, and cleans up the target if the source is down', async () => {
    await copied();
    await cutOver();
    await real.sql('destination', "ALTER SYSTEM SET synchronous_standby_names = 'FIRST 1 (rollgate_back)'");
    await real.sql('destination', 'SELECT pg_reload_conf()');
    await expect(accept()).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
      message: expect.stringMatching(/synchronous_standby_names = .*rollgate_back/) as string,
    });
    await real.sql('destination', 'ALTER SYSTEM RESET synchronous_standby_names');
    await real.sql('destination', 'SELECT pg_reload_conf()');
    await kill('source');
    await expect(accept()).rejects.toMatchObject({
      code: 'SYSTEM_UNREACHABLE',
      remedy: expect.stringContaining('rollgate_back') as string,
    });
    const destination = await listing('destination');
    for (const kind of ['slots', 'subscriptions', 'origins', 'eventTriggers', 'held'])
      expect([kind, destination[kind]]).toEqual([kind, before.destination[kind]]);
    // An abandoned source does not have to be reachable.
    await expect(accept('source')).resolves.toBeUndefined();
  });

  it('does not abandon a cluster that still responds', async () => {
    await copied();
    await cutOver();
    const seen = [await listing('source'), await listing('destination')];
    await expect(accept('source')).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    await expect(openSurvivor(real.sessions, real.pair, real.ctx)).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
    });
    expect([await listing('source'), await listing('destination')]).toEqual(seen);
    // A cluster that rejects rollgate's login is not abandoned either, since other roles may write to it.
    await real.sql('destination', 'ALTER ROLE rollgate NOLOGIN');
    await expect(openSurvivor(real.sessions, real.pair, real.ctx)).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
    });
  });
});
