import { Client } from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { checkMigration } from '../../../../client/shorthands.js';
import { parseSpecs } from '../../../../adapters/spec/index.js';
import type { Side } from '../../../../core/index.js';
import { freePort } from '../../../../lab/free-port.js';
import { sampleContext } from '../../../../lab/postgres/sample-cluster.js';
import { createSamplePair, type SamplePair } from '../../../../lab/postgres/sample-pair.js';
import { discoverMajor } from '../../../../adapters/systems/postgres/discover/major.js';
import { discoverPostgres } from '../../../../adapters/systems/postgres/discover/cluster.js';
import { createInspect } from '../../../../adapters/systems/postgres/major/inspect.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { rollgate } from '../../../support/client/rollgate.js';

let sample: SamplePair;
const login = (side: Side, database?: string) =>
  sample[side].connection(side === 'source' ? 'pg-1' : 'new-1', database);
const at = (side: Side): string => `127.0.0.1:${login(side).port}`;
const address = (): string => `postgres://rollgate:${login('source').password}@${at('source')}`;
const secrets = () => createSecretResolver({ PGPASSWORD: login('source').password });

async function run(side: Side, statement: string, database?: string): Promise<void> {
  const client = new Client(login(side, database));
  await client.connect();
  await client.query(statement).finally(() => client.end());
}

const discover = (to: string, major = '18') =>
  rollgate(['discover', address(), '--name', 'orders', '--major', major, '--to', to]);

/**
 * Runs `discover` and parses its output as `plan -f` does. Fills in the host settings that cannot be
 * discovered, because the sample nodes share one host and have no systemd unit.
 */
async function written(to: string) {
  const { code, stdout: text, stderr } = await discover(to);
  expect(code, stderr).toBe(0);
  expect(text).not.toContain(login('source').password);
  const lacking = {
    service: { kind: 'systemd', unit: 'db' },
    package: { kind: 'apt', name: 'db' },
  };
  const documents = parseAllDocuments(text).map((document) => {
    const plain = document.toJS() as { spec: { nodes?: { id: string; host: object }[] } };
    // The sample replica listens on a port that cannot be discovered.
    plain.spec.nodes &&= plain.spec.nodes
      .filter(({ id }) => id !== 'pg-2')
      .map((node) => ({ ...node, host: { ...lacking, ...node.host, dataDir: `/data/${node.id}` } }));
    return stringify(plain);
  });
  return { text, ...checkMigration(parseSpecs([{ file: 'orders.yaml', text: documents.join('---\n') }])) };
}

beforeAll(async () => {
  sample = await createSamplePair({ version: '14.23', nodes: 2 });
  for (const side of ['source', 'destination'] as const) await run(side, 'CREATE DATABASE shop');
  await run('source', 'CREATE DATABASE another');
  await run(
    'source',
    'CREATE TABLE sold AS SELECT generate_series(1, 20000) AS id; ALTER TABLE sold ADD PRIMARY KEY (id)',
    'shop',
  );
});
afterAll(() => sample.destroy());

it('R-SPEC-1: chooses a standby start if no server runs on the target hosts', async () => {
  // Idle logical replication connections, such as Debezium's, must not outnumber the replica.
  const logical = { ...login('source'), replication: 'database' };
  for (const consumer of [new Client(logical), new Client(logical)]) {
    await consumer.connect();
    onTestFinished(() => consumer.end());
  }
  const ports = [await freePort(), await freePort()];
  const { text, cluster, destination, migration } = await written(
    `first=127.0.0.1:${ports[0]},localhost:${ports[1]}`,
  );
  expect(migration).toMatchObject({ name: 'orders-to-18', source: 'orders', copy: { from: 'standby' } });
  expect(cluster.settings).toEqual({ user: 'rollgate', password: 'env:PGPASSWORD', database: 'shop' });
  expect(destination).toMatchObject({
    name: 'orders-18',
    settings: { ...cluster.settings, replication: { user: 'replicator' } },
    nodes: [
      { id: 'first', address: `127.0.0.1:${ports[0]}`, host: { kind: 'installed' } },
      { id: 'localhost', address: `localhost:${ports[1]}` },
    ],
  });
  expect(text).toMatch(/# TODO: all databases will be migrated: shop.*another\./);
});

it('R-SPEC-1: new Patroni members inherit the API port and login, and need explicit names', async () => {
  const found = await discoverPostgres(address(), secrets());
  const own = { login: { user: 'patroni', password: 'env:API' } };
  const patroni = { ...own, addresses: { 'pg-1': '127.0.0.1:8009' } };
  const machines = [
    { id: 'named', host: '127.0.0.1', port: await freePort() },
    { host: '127.0.0.1', port: await freePort() },
  ];
  const managed = { ...found, settings: { ...found.settings, manager: 'patroni', patroni } };
  const { destination } = await discoverMajor(managed, { major: 18, machines }, secrets());
  expect(destination.settings).toEqual({
    ...managed.settings,
    database: 'shop',
    patroni: { ...own, port: 8009 },
  });
  expect(destination.nodes.map((n) => n.decide)).toEqual([
    [],
    [expect.stringContaining('--target-hosts name=host')],
  ]);
});

it('R-SPEC-1: rejects a version that is not newer, a source node, a duplicate and a failed login', async () => {
  for (const [to, major, said] of [
    [at('destination'), '14', '14 is not newer than 14.23'],
    [at('source'), '18', `${at('source')} is already a node of`],
    [`${at('destination')},${at('destination')}`, '18', 'listed twice'],
    [at('destination'), '18', 'password authentication failed'],
  ] as const) {
    const { code, stdout, stderr } = await discover(to, major);
    expect({ failed: code !== 0, stdout }).toEqual({ failed: true, stdout: '' });
    expect(stderr).toContain(said);
  }
});

it('R-SPEC-1: chooses a logical copy if a server of the target version is running', async () => {
  await run('destination', `ALTER ROLE rollgate PASSWORD '${login('source').password}'`);
  const silent = `127.0.0.1:${await freePort()}`;
  const { text, cluster, destination, migration } = await written(`${silent},${at('destination')}`);
  expect(migration.copy.from).toBeUndefined();
  expect(text).toMatch(/# TODO: .*OIDs/);
  expect(destination.nodes.map((n) => n.address)).toEqual([at('destination')]);
  expect(text).toContain(`# TODO: ${silent} was omitted`);
  const view = await createInspect(createSessions(secrets()))(
    { source: cluster, destination },
    sampleContext,
  );
  expect(view).toMatchObject({ obstacles: [], tables: [{ table: '"public"."sold"' }] });
  expect((await discover(at('destination'), '17')).stdout).toMatch(
    /PostgreSQL 18.4 is already running[^]*from: standby/,
  );
});
