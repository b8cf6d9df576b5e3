import { execFile } from 'node:child_process';
import { chown, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, vi, onTestFinished } from 'vitest';
import { discoverPatroni } from '../../../../adapters/systems/postgres/patroni/discover.js';
import { restApi } from '../../../unit/systems/postgres/patroni/rest-api.js';
import { nodeSpec } from '../../../../core/index.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { discoverPostgres } from '../../../../adapters/systems/postgres/discover/cluster.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster, until } from './fixture.js';
import { SetupHosts } from '../../../../adapters/discovery/setup/hosts.js';
import { completeNodes } from '../../../../adapters/systems/postgres/discover/init.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
});
afterAll(() => real.dispose());

/** Runs discovery with the given connection string and the sample cluster's credentials. */
async function discover(conninfo: string) {
  const { user, password } = real.sample.connection('pg-1');
  return discoverPostgres(`${conninfo} user=${user}`, createSecretResolver({ PGPASSWORD: password }));
}

it('R-HOST-2: parses connection strings like libpq, and addresses the primary as its replicas do', async () => {
  const [one, two] = ['pg-1', 'pg-2'].map((id) => real.sample.connection(id).port);
  const address = new RegExp(`^(127\\.0\\.0\\.1|localhost):${one}$`);
  for (const conninfo of [
    `host=127.0.0.1 port=${one} password=x`,
    `host=localhost port=${one} password=x`,
    // The first port is closed, and the second belongs to a standby.
    `host=127.0.0.1,127.0.0.1 port=1,${two} password=x`,
    `host=/tmp hostaddr=127.0.0.1 port=${one} password=x sslmode=disable`,
  ]) {
    const found = await discover(conninfo);
    expect(found.nodes[0]).toMatchObject({ address });
    expect(found.settings).not.toHaveProperty('tls');
    expect(new Set(found.nodes.map((n) => n.id)).size).toBe(3);
  }
  await expect(discover("host='")).rejects.toMatchObject({ code: 'USAGE' });
});

it('R-HOST-2: uses TLS if the server requires it, and honors sslmode and sslrootcert', async () => {
  const data = layoutOf(nodeSpec(real.cluster, 'pg-1')).dataDir;
  const { uid, gid } = await stat(data);
  const files = ['server.key', 'server.crt'].map((name) => join(data, name));
  const [key = '', certificate = ''] = files;
  await promisify(execFile)('openssl', [
    'req',
    '-x509',
    '-newkey',
    'rsa:2048',
    '-nodes',
    '-subj',
    '/CN=db',
    '-days',
    '9',
    '-keyout',
    key,
    '-out',
    certificate,
  ]);
  for (const file of files) await chown(file, uid, gid);
  const rules = join(data, 'pg_hba.conf');
  const was = await readFile(rules, 'utf8');
  await real.sql('pg-1', 'ALTER SYSTEM SET ssl = on');
  await writeFile(rules, was.replaceAll(/^host( +all)/gm, 'hostssl$1'));
  await real.sql('pg-1', 'SELECT pg_reload_conf()');
  try {
    const at = `host=127.0.0.1 port=${real.sample.connection('pg-1').port} password=x`;
    expect((await discover(at)).settings).toMatchObject({ tls: { rejectUnauthorized: false } });
    await expect(discover(`${at} sslmode=disable`)).rejects.toThrow('no encryption');
    await expect(discover(`${at} sslrootcert=system`)).rejects.toThrow('certificate');
    // The certificate is trusted, but names another host.
    const trusting = `${at} sslrootcert=${certificate}`;
    await expect(discover(`${trusting} sslmode=verify-full`)).rejects.toMatchObject({
      remedy: expect.stringContaining('verifyHostname'),
    });
    for (const mode of ['require', 'verify-ca'])
      expect((await discover(`${trusting} sslmode=${mode}`)).settings['tls']).toEqual({
        ca: certificate,
        verifyHostname: false,
      });
  } finally {
    await writeFile(rules, was);
    await real.stop('pg-1');
    await real.start('pg-1');
    await real.ready('pg-1');
  }
});

it('R-HOST-2: reports a missing pg_hba.conf entry, even if the server has no TLS', async () => {
  const rules = join(layoutOf(nodeSpec(real.cluster, 'pg-1')).dataDir, 'pg_hba.conf');
  const was = await readFile(rules, 'utf8');
  await real.sql('pg-1', 'ALTER SYSTEM SET ssl = off');
  // The file needs one rule, because PostgreSQL does not reload an empty pg_hba.conf.
  await writeFile(rules, 'local all all reject\n');
  await real.sql('pg-1', 'SELECT pg_reload_conf()');
  try {
    const at = `host=127.0.0.1 port=${real.sample.connection('pg-1').port} password=x`;
    const isRefused = () =>
      discover(at).then(
        () => false,
        () => true,
      );
    await until('the rules are read', isRefused);
    await expect(discover(at)).rejects.toThrow('no pg_hba.conf entry');

    const member = { name: 'p1', state: 'running', role: 'leader' };
    const members = [{ ...member, host: '127.0.0.1', port: real.sample.connection('pg-1').port }];
    const patroni = { scope: 'orders', version: '4.1.4', name: 'p1' };
    const api = await restApi({
      get: (_, path) => (path === '/cluster' ? { members, scope: 'orders' } : { ...member, patroni }),
      change: () => [400, ''],
    });
    onTestFinished(() => api.close());
    const secrets = { resolve: () => Promise.resolve('x'), redact: (text: string) => text };
    await expect(
      discoverPatroni(new URL(`http://${api.addresses['p1'] ?? ''}`), {}, secrets),
    ).rejects.toMatchObject({
      code: 'SYSTEM_REFUSED',
      remedy: expect.stringContaining('--user'),
    });
  } finally {
    await writeFile(rules, was);
    await real.stop('pg-1');
    await real.start('pg-1');
    await real.ready('pg-1');
  }
});

it('R-HOST-2: reports the slot of a disconnected replica, and init asks whether to continue', async () => {
  const { port, password } = real.sample.connection('pg-1');
  const find = () => discover(`host=127.0.0.1 port=${port} password=x`);
  await real.streaming('pg-1', ['pg-2', 'pg-3']);
  expect((await find()).nodes[0]).not.toHaveProperty('mayHaveMissingReplicas');
  for (const id of ['pg-2', 'pg-3']) await real.stop(id);
  await until('the replicas are disconnected', async () => (await find()).nodes.length === 1);
  const found = await find();
  expect(found.nodes[0]?.decide.join()).toContain('pg_2');

  const init = (isInteractive: boolean, answer: boolean) => {
    const questions = {
      isInteractive,
      confirm: () => Promise.resolve(answer),
      text: vi.fn(),
      secret: vi.fn(),
      tell: vi.fn(),
    };
    const setup = { options: { to: '' }, tls: {}, env: {}, questions, ctx: real.ctx };
    const nodes = found.nodes.map((node) => ({ ...node, id: 'pg-1' }));
    return completeNodes(
      setup,
      new SetupHosts(setup),
      { ...found, nodes },
      createSecretResolver({ PGPASSWORD: password }),
    );
  };
  await expect(init(true, false)).rejects.toMatchObject({ code: 'USAGE' });
  expect(await init(true, true)).toHaveLength(1);
  expect(await init(false, false)).toHaveLength(1);
});
