import { afterAll, beforeAll, expect, it } from 'vitest';
import { inDatabase } from '../../../../adapters/systems/postgres/server/sessions.js';
import { unloggedObstacles } from '../../../../adapters/systems/postgres/upgrade/promotion/unlogged.js';
import { pendingRestarts } from '../../../../adapters/systems/postgres/upgrade/preflight/pending-restart.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from './fixture.js';
import { inspectRules } from '../../../support/safety/inspect.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
});
afterAll(() => real.dispose());

const sessions = createSessions(createSecretResolver());
const compare = async () => (await inspectRules(real.cluster)).obstacles;
const poll = { timeout: 60_000 };

async function withSettings(node: string, values: Record<string, string>, body: () => Promise<void>) {
  for (const [name, value] of Object.entries(values))
    await real.sql(node, `ALTER SYSTEM SET ${name} = '${value}'`);
  await real.sql(node, 'SELECT pg_reload_conf()');
  try {
    await body();
  } finally {
    for (const name of Object.keys(values)) await real.sql(node, `ALTER SYSTEM RESET ${name}`);
    await real.sql(node, 'SELECT pg_reload_conf()');
    await expect.poll(compare, poll).toEqual([]);
  }
}

it('R-PLAN-2: a differing setting blocks by name, a tuning setting gets a note, and free text is not shown', async () => {
  expect(await compare()).toEqual([]);
  const values = { ssl_passphrase_command: 'echo secret', lock_timeout: '5s', work_mem: '9MB' };
  // The startup options of rollgate's sessions override these two.
  await withSettings('pg-3', { ...values, statement_timeout: '1min', search_path: 'app' }, async () => {
    await expect
      .poll(async () => (await compare()).map((o) => o.acceptAs), poll)
      .toEqual([
        'setting/lock_timeout',
        'setting/search_path',
        'setting/ssl_passphrase_command',
        'setting/statement_timeout',
      ]);
    const messages = (await compare()).map((o) => o.message).join('\n');
    expect(messages).toContain("pg-1: '0'; pg-3: '5s'");
    expect(messages).not.toContain('secret');
    expect((await inspectRules(real.cluster)).notes).toEqual([expect.stringContaining('work_mem')]);
  });
});

it('R-PLAN-2: unlogged tables and sequences are found in every database', async () => {
  expect(await unloggedObstacles(sessions, real.cluster)).toEqual([]);
  await real.sql('pg-1', 'CREATE DATABASE "the shop"');
  await sessions.withClient(inDatabase(real.cluster, 'the shop'), 'pg-1', (client) =>
    client.query('CREATE UNLOGGED TABLE public.carts (id serial); CREATE UNLOGGED SEQUENCE public.tickets'),
  );
  expect(await unloggedObstacles(sessions, real.cluster)).toMatchObject([
    {
      code: 'PG_UNLOGGED_DATA',
      message: expect.stringMatching(/: "the shop".public.carts, "the shop".public.tickets$/) as string,
    },
  ]);
});

it('R-PLAN-2: the check for unlogged tables does not pass if the primary does not answer', async () => {
  const nodes = real.cluster.nodes.map((n) => (n.id === 'pg-1' ? { ...n, address: '127.0.0.1:1' } : n));
  expect(await unloggedObstacles(sessions, { ...real.cluster, nodes })).toMatchObject([
    { code: 'NOT_TRIED', node: 'pg-1' },
  ]);
});

it('R-PLAN-2: a setting that needs a restart is reported, although the files were not reloaded', async () => {
  const pending = () => pendingRestarts(sessions, real.cluster, ['pg-1', 'pg-2']);
  expect(await pending()).toEqual([]);
  await real.sql('pg-2', 'ALTER SYSTEM SET huge_pages = on');
  expect(await pending()).toMatchObject([
    { code: 'PG_PENDING_RESTART', node: 'pg-2', message: expect.stringMatching(/: huge_pages$/) as string },
  ]);
  await real.sql('pg-2', 'SELECT pg_reload_conf()');
  await real.sql('pg-2', 'ALTER SYSTEM RESET huge_pages');
  expect(await pending()).toEqual([]);

  await real.sql('pg-2', 'ALTER SYSTEM SET huge_pages = off');
  await real.stop('pg-2');
  await real.start('pg-2');
  await real.ready('pg-2');
  expect(await pending()).toEqual([]);
  await real.sql('pg-2', 'ALTER SYSTEM RESET huge_pages');
  expect(await pending()).toMatchObject([{ code: 'PG_PENDING_RESTART', node: 'pg-2' }]);
});
