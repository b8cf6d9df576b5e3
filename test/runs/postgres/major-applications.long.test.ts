import { chown, mkdir, readFile, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { type NodeSpec, outcomeOf } from '../../../core/index.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../../adapters/hosts/local/run-as.js';
import { sampleUser } from '../../../lab/artifact-cache.js';
import { applicationCommands, applicationSchema } from '../../../lab/clients/applications.js';
import { type ClientProcess, startProcess } from '../../../lab/clients/process.js';
import { prepareDebianPackages } from '../../../lab/debian.js';
import { freePort } from '../../../lab/free-port.js';
import {
  debianVersion,
  preparePostgres,
  preparePostgresWithPgvector,
} from '../../../lab/postgres/binaries.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { createEmptyDestination } from '../../../lab/postgres/empty-destination.js';
import { runOn } from '../../../lab/scenario/run.js';
import { checkMigration } from '../../../client/shorthands.js';
import { parseSpecs } from '../../../adapters/spec/index.js';
import { rollgate } from '../../support/client/rollgate.js';
import { reachApproval } from '../../support/postgres/approval.js';
import { sql } from '../../support/postgres/sql.js';

/** Starts Debian's current PgBouncer in transaction mode, and returns its port. */
async function startPgbouncer(source: SampleCluster): Promise<number> {
  const [directory, port] = [join(source.directory, 'pool'), await freePort()];
  const [config, users] = [join(directory, 'pgbouncer.ini'), join(directory, 'users')];
  const primary = source.connection('pg-1');
  const layout = layoutOf(source.cluster.nodes[0] as NodeSpec);
  await mkdir(directory);
  await writeFile(users, '"app" "app"\n');
  const lines = [
    '[databases]',
    `app = host=127.0.0.1 port=${primary.port}`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    `unix_socket_dir = ${directory}`,
    'pool_mode = transaction',
    `auth_file = ${users}`,
  ];
  await writeFile(config, `${lines.join('\n')}\n`);
  const owner = await resolveOwner(layout);
  if (owner) for (const path of [directory, config]) await chown(path, owner.uid, owner.gid);
  // This rule replaces the .pgpass file of PgBouncer's user.
  const hba = join(layout.dataDir, 'pg_hba.conf');
  await writeFile(hba, `host postgres ${primary.user} 127.0.0.1/32 trust\n${await readFile(hba, 'utf8')}`);
  await sql(primary, 'SELECT pg_reload_conf()');
  const binary = join(await prepareDebianPackages('sid', ['pgbouncer']), 'usr/sbin/pgbouncer');
  const pooler = await startProcess([binary, config], owner);
  onTestFinished(() => pooler.stop('SIGQUIT'));
  const login = { host: primary.host, port, database: 'app', user: 'app', password: 'app' };
  await expect.poll(() => sql(login, 'SELECT 1')).toEqual([1]);
  return port;
}

interface Document {
  spec: {
    nodes: object[];
    settings: object;
    artifacts: object;
    routing?: Record<string, unknown>[];
    cutover?: object;
    observe?: object;
  };
}

/**
 * Runs `rollgate discover`, and uncomments the proposed `routing`. The sample servers have no service or package to
 * discover, so their hosts and accounts are filled in.
 */
async function generateFile(source: SampleCluster, destination: SampleCluster, poolPort: number) {
  const { user, password, port } = source.connection('pg-1');
  const { stdout, stderr, code } = await rollgate([
    'discover',
    `postgres://${user}:${password}@127.0.0.1:${port}/app`,
    `--name=${source.cluster.name}`,
    '--major=18',
    `--target-hosts=new-1=127.0.0.1:${destination.connection('new-1').port}`,
  ]);
  expect(code, stderr).toBe(0);
  const documents = parseAllDocuments(stdout.replaceAll(/^#(?= {2})/gm, '')).map((d) => d.toJS() as Document);
  const [from, to, upgrade] = documents as [Document, Document, Document];
  const version = await debianVersion(18);
  const { directory: path, sha256 } = await preparePostgres(version);
  from.spec.nodes = source.cluster.nodes;
  from.spec.artifacts = source.cluster.artifacts;
  from.spec.routing = (from.spec.routing ?? [])
    .filter((router) => router['port'] === poolPort)
    .map((router) => ({ ...router, user: sampleUser ?? userInfo().username, login: { user } }));
  to.spec.nodes = destination.cluster.nodes;
  to.spec.artifacts = { [version]: { path, sha256 } };
  to.spec.settings = { ...to.spec.settings, replication: destination.cluster.settings['replication'] };
  // The defaults would take ten minutes, and cancel the cutover on a busy host.
  upgrade.spec.observe = { for: '1s' };
  upgrade.spec.cutover = { maxWritePause: '10s' };
  return checkMigration(
    parseSpecs([{ file: 'app.yaml', text: documents.map((d) => stringify(d)).join('---\n') }]),
  );
}

test('with the generated file, applications behind PgBouncer see no error or wrong value in a cutover, failback and finalization', async () => {
  const commands = await applicationCommands();
  const source = await createSampleCluster({
    name: `app-${process.pid}`,
    version: '17.10',
    binaries: await preparePostgresWithPgvector(),
    artifacts: [],
    nodes: 1,
    synchronous: null,
    logical: true,
  });
  onTestFinished(() => source.destroy());
  const destination = await createEmptyDestination(source, { name: 'target', nodes: 1 });
  onTestFinished(() => destination.destroy());
  const primary = source.connection('pg-1');
  await sql(primary, "CREATE ROLE app LOGIN PASSWORD 'app'");
  await sql(primary, 'CREATE DATABASE app OWNER app');
  await sql({ ...primary, database: 'app' }, applicationSchema);
  const port = await startPgbouncer(source);

  const applications = new Map<string, ClientProcess>();
  for (const [name, command] of Object.entries(commands)) {
    const application = await startProcess([...command, String(port)]);
    onTestFinished(() => application.stop('SIGTERM'));
    applications.set(name, application);
  }
  const expectWorking = async (): Promise<void> => {
    for (const [name, application] of applications) {
      const { lines } = application;
      const count = lines.length + 10;
      await expect.poll(() => lines.length > count || !application.isRunning()).toBe(true);
      expect(application.isRunning(), application.errors()).toBe(true);
      expect([...new Set(lines)], name).toEqual(['ok']);
    }
  };
  await expectWorking();

  const file = await generateFile(source, destination, port);
  const { state } = await runOn(
    {
      make: ({ directory }) =>
        Promise.resolve({ directory, cluster: file.cluster, destroy: () => Promise.resolve() }),
      start: (client) => client.startMigration(file),
      env: { PGPASSWORD: primary.password },
    },
    {
      async during(context) {
        const workingAt = async (step: string) => {
          const waiting = await reachApproval(context, step);
          await expectWorking();
          return waiting;
        };
        await (await workingAt('cutover')).approve();
        await workingAt('accept');
        await context.handle.rollback({ by: 'the test' });
        await (await workingAt('cutover/2')).approve();
        await (await workingAt('accept')).approve();
      },
    },
  );
  expect(outcomeOf(state)).toBe('completed');
  await expectWorking();
  for (const [name, { lines }] of applications) {
    const count = lines.length;
    const stored = `SELECT count(*)::int FROM item WHERE client = '${name}' AND n <= ${count}`;
    expect(await sql(destination.connection('new-1', 'app'), stored), name).toEqual([count]);
  }
});
