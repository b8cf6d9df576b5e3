import { Client } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Direction, opposite, type Side } from '../../../../../core/index.js';
import {
  createMigration,
  prepareClusters,
} from '../../../../../adapters/systems/postgres/major/migration.js';
import { copyRoles } from '../../../../../adapters/systems/postgres/major/roles.js';
import { createCutoverPair, type CutoverPair, validated } from './cutover/cutover-pair.js';

/* The tests share one pair of clusters and run in order. */

let two: CutoverPair;
let provisioned: unknown;
beforeAll(async () => {
  two = await createCutoverPair();
  await two.sql(
    'source',
    `ALTER ROLE rollgate SET timezone = 'Asia/Tokyo'; ALTER ROLE root IN DATABASE postgres SET search_path = shop, public;
     ALTER ROLE app SET work_mem = '7MB'; GRANT pg_monitor, locked TO app; COMMENT ON ROLE app IS 'shop'`,
  );
  await two.sql(
    'destination',
    `CREATE ROLE root LOGIN SUPERUSER PASSWORD 'of-the-test'; CREATE ROLE app LOGIN PASSWORD 'another';
     ALTER ROLE app SET lock_timeout = '1s'`,
  );
  provisioned = await roles('destination');
});
afterAll(() => two.destroy());

const facet = () => createMigration(two.sessions);
const roles = (side: Side) =>
  two.sql(
    side,
    `SELECT rolname, rolcanlogin, shobj_description(r.oid, 'pg_authid'),
            ARRAY(SELECT unnest(setconfig) FROM pg_db_role_setting WHERE setrole = r.oid ORDER BY 1) AS settings,
            ARRAY(SELECT roleid::regrole::text FROM pg_auth_members WHERE member = r.oid ORDER BY 1) AS groups
       FROM pg_roles r WHERE rolname IN ('app', 'root', 'rollgate') ORDER BY 1`,
  );
const blockers = async () =>
  (await facet().inspect(two.pair, two.ctx)).obstacles.filter(({ code }) => code === 'PG_ROLES_DIFFER');

it('R-MIG-2: roles on both clusters need only an acknowledgment of their password hashes', async () => {
  expect(await blockers()).toMatchObject([
    { acceptAs: 'source-passwords', message: expect.stringMatching(/app, root/) as string },
  ]);
});

it('R-MIG-2: a role with more privileges, or one that serves another database, is rejected', async () => {
  await two.sql('destination', 'CREATE DATABASE other');
  await two.sql('destination', 'GRANT pg_read_all_data TO app');
  const client = new Client({
    ...two.sample.destination.connection('new-1'),
    user: 'app',
    password: 'another',
    database: 'other',
  });
  await client.connect();
  const [found] = await blockers().finally(() => client.end());
  expect(found).toMatchObject({
    message: expect.stringMatching(/app \(member of pg_read_all_data, used in another database\)/) as string,
  });
  expect(found?.acceptAs).toBeUndefined();
  await two.sql('destination', 'REVOKE pg_read_all_data FROM app');
});

it('R-MIG-2: a role that has gained privileges on the target since the plan stops the copy', async () => {
  await prepareClusters(two.sessions, two.pair, two.ctx);
  await two.sql('destination', 'ALTER ROLE app CREATEROLE');
  await expect(copyRoles(two.sessions, two.pair, two.ctx)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  await two.sql('destination', 'ALTER ROLE app NOCREATEROLE');
});

it("R-MIG-2: shared roles are fenced until the cutover, and then equal the source's", async () => {
  const original = await roles('source');
  await two.exported();
  await copyRoles(two.sessions, two.pair, two.ctx);
  await expect(two.login('destination', 'app')).rejects.toMatchObject({ code: '28000' });
  expect((await facet().compareDefinitions(two.pair, two.ctx)).filter((d) => d.startsWith('role'))).toEqual(
    [],
  );
  await move('forward');
  expect(await roles('destination')).toEqual(original);
  await (await two.login('destination', 'app')).end();
});

it('R-MIG-2: the source still counts as fenced after a role has regained LOGIN', async () => {
  await two.sql('source', 'ALTER ROLE app LOGIN');
  await expect(two.login('source', 'app')).rejects.toMatchObject({ code: '58P01' });
  expect((await facet().open(two.pair, two.ctx)).source).toEqual({ kind: 'known', value: false });
});

it("R-MIG-2: a rollback restores the target's roles", async () => {
  await move('back');
  await facet().discard(two.pair, two.ctx);
  expect(await roles('destination')).toEqual(provisioned);
});

async function move(direction: Direction): Promise<void> {
  for (const each of [direction, opposite(direction)])
    await two.stream.startStream(two.pair, each, { synchronous: false }, two.ctx);
  const fence = await two.change.fence(
    two.pair,
    direction,
    { maxWritePauseMs: 15_000, timeoutMs: 60_000 },
    two.ctx,
  );
  await two.change.cutOver(two.pair, direction, fence, validated(direction), two.ctx);
  await two.stream.stopStream(two.pair, direction, two.ctx);
}
