import { execFile } from 'node:child_process';
import { appendFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type ActivityDependencies, createActivities } from '../../../../activities/index.js';
import { type ClusterSpec, nodeSpec, type Obstacle } from '../../../../core/index.js';
import { prepareGoTool } from '../../../../lab/etcd/binaries.js';
import { sampleUser } from '../../../../lab/artifact-cache.js';
import { writeOwned } from '../../../../lab/postgres/first-node.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../../../adapters/hosts/local/run-as.js';
import { createNoRouter } from '../../../../adapters/routers/none.js';
import { findPassword } from '../../../../adapters/systems/postgres/patroni/preflight.js';
import { createPostgresSystem } from '../../../../adapters/systems/postgres/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster, startExternally } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
});
afterAll(() => real.dispose());

const ids = ['pg-1', 'pg-2', 'pg-3'];
const preflight = async (cluster = real.cluster, system = real.system): Promise<readonly Obstacle[]> => {
  if (system.switchover?.kind !== 'fence') throw new Error('no fence');
  return (await system.switchover.rehearse?.(cluster, ids, real.ctx)) ?? [];
};
const dataOf = (node: string): string => layoutOf(nodeSpec(real.cluster, node)).dataDir;
const reload = (node: string) => real.sql(node, 'SELECT pg_reload_conf()');
async function setting(node: string, change: string): Promise<void> {
  await real.sql(node, `ALTER SYSTEM ${change}`);
  await reload(node);
}
/** Extracts the configuration line that a remedy tells the operator to add. */
const lineOf = (remedy = ''): string => `${remedy.split(': ').at(-1) ?? ''}\n`;

/** Removes the node's replication entries from pg_hba.conf, as on a Debian replica after `pg_basebackup`. */
async function withoutRule(node: string): Promise<{ readonly file: string; readonly was: string }> {
  const file = join(dataOf(node), 'pg_hba.conf');
  const was = await readFile(file, 'utf8');
  await writeFile(file, was.replaceAll(/^.*replication.*\n/gm, ''));
  await reload(node);
  return { file, was };
}

describe('R-PLAN-2: preflight tests a replication login from each node to each candidate', () => {
  it('a correctly configured cluster has no blockers', async () => {
    expect(await preflight()).toEqual([]);
  });

  it('an unreachable node does not pass', async () => {
    await real.stop('pg-3');
    try {
      expect(await preflight()).toMatchObject([{ code: 'NOT_TRIED', node: 'pg-3' }]);
    } finally {
      await real.start('pg-3');
      await real.ready('pg-3');
      await real.streaming('pg-1', ['pg-2', 'pg-3']);
    }
  });

  it('reports a candidate without a pg_hba.conf entry, and the remedy fixes it', async () => {
    const { file, was } = await withoutRule('pg-2');
    const found = await preflight();
    expect(found).toMatchObject([
      {
        code: 'REPLICATION_LOGIN',
        node: 'pg-2',
        message: expect.stringMatching(/pg-1 .* pg-2\b.*no pg_hba\.conf entry/) as string,
      },
      {
        code: 'REPLICATION_LOGIN',
        node: 'pg-2',
        message: expect.stringMatching(/pg-3 .* pg-2\b.*no pg_hba\.conf entry/) as string,
      },
    ]);
    expect(found[0]?.remedy).toMatch(new RegExp(`pg-2.* ${file} `));
    await appendFile(file, lineOf(found[0]?.remedy));
    await reload('pg-2');
    expect(await preflight()).toEqual([]);
    await writeFile(file, was);
    await reload('pg-2');
  });

  it('R-ROLL-7: repeats the check before fencing, and leaves the primary running if it fails', async () => {
    const { file, was } = await withoutRule('pg-2');
    const deps = {
      system: () => real.system,
      host: real.host,
      router: createNoRouter,
      secrets: createSecretResolver(),
    };
    const { prepareSwitchover } = createActivities(deps as unknown as ActivityDependencies);
    const prepared = () =>
      new MockActivityEnvironment(undefined, { logger: new DefaultLogger('ERROR') }).run(prepareSwitchover, {
        cluster: real.cluster,
        runId: 'r',
        from: 'pg-1',
        candidates: ['pg-2', 'pg-3'],
      });
    const [before] = await real.sql<{ at: Date }>('pg-1', 'SELECT pg_postmaster_start_time() AS at');
    await expect(prepared()).rejects.toMatchObject({ type: 'REPLICATION_LOGIN', nonRetryable: true });
    expect(await real.sql('pg-1', 'SELECT pg_postmaster_start_time() AS at')).toEqual([before]);
    await real.sql('pg-1', 'CREATE TABLE served (n int)');
    await writeFile(file, was);
    await reload('pg-2');
    await prepared();
  });

  it('reports clients that a candidate would reject, but accepts broader rules', async () => {
    const files = Object.fromEntries(
      await Promise.all(
        ids.map(async (id) => {
          const file = join(dataOf(id), 'pg_hba.conf');
          return [id, { file, was: await readFile(file, 'utf8') }] as const;
        }),
      ),
    );
    const allow = async (id: string, rules: string): Promise<void> => {
      await writeFile(files[id]?.file ?? '', `${files[id]?.was ?? ''}\n${rules}\n`);
      await reload(id);
    };
    const app = 'host shop app 10.1.2.0/24 scram-sha-256';
    await allow('pg-1', `${app}\nhost all +staff db.example md5\nhost all all 10.9.0.0/16 reject`);
    await allow('pg-2', 'host all app 10.1.0.0/16 md5\nhost all +staff db.example md5');
    const found = await preflight();
    expect(found).toMatchObject([{ code: 'PG_HOST_RULES', node: 'pg-3', acceptAs: 'host-rules' }]);
    expect(found[0]?.message).toContain(
      'for: host shop app 10.1.2.0 255.255.255.0 scram-sha-256, host all +staff db.example md5',
    );
    for (const id of ids) await allow(id, '');
    // A loopback rule counts once a client uses it, for example a connection pooler on the same host.
    await allow('pg-1', 'host all pooler 127.0.0.0/8 scram-sha-256');
    await real.sql('pg-1', "CREATE ROLE pooler LOGIN PASSWORD 'pooler'");
    expect(await preflight()).toEqual([]);
    const pooler = new Client({
      ...real.sample.connection('pg-1'),
      user: 'pooler',
      password: 'pooler',
      application_name: '',
    });
    await pooler.connect();
    expect(await preflight().finally(() => pooler.end())).toMatchObject([
      { code: 'PG_HOST_RULES' },
      { code: 'PG_HOST_RULES' },
    ]);
    await allow('pg-1', '');
  });

  it('reports a password file that covers only the current primary', async () => {
    const file = join(real.sample.directory, 'replication.pgpass');
    const was = await readFile(file, 'utf8');
    await writeFile(file, was.replace('*:*', nodeSpec(real.cluster, 'pg-1').address));
    const found = await preflight();
    expect(found.map((o) => [o.code, o.node])).toEqual([
      ['REPLICATION_LOGIN', 'pg-1'],
      ['REPLICATION_LOGIN', 'pg-1'],
      ['REPLICATION_LOGIN', 'pg-3'],
      ['REPLICATION_LOGIN', 'pg-2'],
    ]);
    expect(found[0]?.remedy).toContain(`${file} on the host of pg-1`);
    const password = findPassword(was, 'replicator') ?? '';
    expect(JSON.stringify(found)).not.toContain(password);
    for (const { remedy } of found) await appendFile(file, lineOf(remedy).replace('PASSWORD', password));
    expect(await preflight()).toEqual([]);
    await writeFile(file, was);
  });

  it("tests the primary's address if a replica streams through another name", async () => {
    const file = join(real.sample.directory, 'replication.pgpass');
    const was = await readFile(file, 'utf8');
    const [row] = await real.sql<{ was: string }>(
      'pg-3',
      "SELECT current_setting('primary_conninfo') AS was",
    );
    const use = (conninfo = '') => setting('pg-3', `SET primary_conninfo = $$${conninfo}$$`);
    const others = ['pg-2', 'pg-3'].map((id) => nodeSpec(real.cluster, id).address);
    await writeFile(file, ['127.1:*', ...others].map((address) => was.replace('*:*', address)).join('\n'));
    await use(row?.was.replace('127.0.0.1', '127.1'));
    await expect
      .poll(() => real.sql('pg-3', "SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming'"))
      .toEqual([{ sender_host: '127.1' }]);
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    expect(await preflight()).toMatchObject([{ code: 'REPLICATION_LOGIN', node: 'pg-3' }]);
    await writeFile(file, was);
    await use(row?.was);
    await expect
      .poll(() => real.sql('pg-3', "SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming'"))
      .toEqual([{ sender_host: '127.0.0.1' }]);
  });

  it("checks the password file of a service defined in the server's PGSERVICEFILE", async () => {
    const { directory } = real.sample;
    const owner = await resolveOwner(layoutOf(nodeSpec(real.cluster, 'pg-3')));
    const passfile = join(directory, 'of-service.pgpass');
    const all = await readFile(join(directory, 'replication.pgpass'), 'utf8');
    const { address } = nodeSpec(real.cluster, 'pg-1');
    await writeOwned(passfile, all.replace('*:*', address), owner);
    const service = join(directory, 'service.conf');
    await writeOwned(service, `[upstream]\nuser=replicator\npassfile=${passfile}\n`, owner);
    const [host, port] = address.split(':');
    const [row] = await real.sql<{ was: string }>(
      'pg-3',
      "SELECT current_setting('primary_conninfo') AS was",
    );
    const own = `host=${host ?? ''} port=${port ?? ''} application_name=pg-3 service=upstream`;
    await setting('pg-3', `SET primary_conninfo = '${own}'`);
    // Give the current primary its own `primary_conninfo`, so that it does not inherit the candidate's.
    await setting('pg-1', `SET primary_conninfo = '${row?.was ?? ''}'`);
    process.env['PGSERVICEFILE'] = service;
    await real.stop('pg-3');
    await startExternally(real, 'pg-3');
    delete process.env['PGSERVICEFILE'];
    await real.streaming('pg-1', ['pg-2', 'pg-3']);

    const cluster = asInstalled(real.cluster, 'pg-3');
    const [installed, local] = [createInstalledHost(), real.host];
    const system = createPostgresSystem({
      host: (node) => (node.host.kind === 'installed' ? installed : local)(node),
      secrets: createSecretResolver(),
    });
    const found = await preflight(cluster, system);
    expect(found).toMatchObject([
      {
        code: 'REPLICATION_LOGIN',
        node: 'pg-3',
        message: expect.stringMatching(/pg-3 .* pg-2\b.*no password supplied/) as string,
      },
    ]);
    await appendFile(
      passfile,
      lineOf(found[0]?.remedy).replace('PASSWORD', findPassword(all, 'replicator') ?? ''),
    );
    expect(await preflight(cluster, system)).toEqual([]);

    await setting('pg-3', `SET primary_conninfo = '${row?.was ?? ''}'`);
    await setting('pg-1', 'RESET primary_conninfo');
    await real.stop('pg-3');
    await real.start('pg-3');
    await real.ready('pg-3');
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
  });

  it("reports a candidate that does not trust the client certificate's CA", async () => {
    const { program } = await prepareGoTool('certificates');
    const [known, other] = ['known', 'other'].map((name) => join(real.sample.directory, name));
    if (known === undefined || other === undefined) throw new Error('no directory');
    for (const directory of [known, other]) {
      await mkdir(directory);
      await promisify(execFile)(program, [directory]);
    }
    const owner = await resolveOwner(layoutOf(nodeSpec(real.cluster, 'pg-1')));
    for (const name of ['server', 'client']) {
      await writeOwned(join(known, `own-${name}.key`), await readFile(join(known, `${name}.key`)), owner);
    }
    const rule = 'hostssl replication replicator 127.0.0.1/32 scram-sha-256 clientcert=verify-ca\n';
    for (const node of ids) {
      await setting(node, `SET ssl_cert_file = '${known}/server.pem'`);
      await setting(node, `SET ssl_key_file = '${known}/own-server.key'`);
      await setting(node, `SET ssl_ca_file = '${node === 'pg-2' ? other : known}/ca.pem'`);
      await setting(node, 'SET ssl = on');
      const { file } = await withoutRule(node);
      await appendFile(file, rule);
      await reload(node);
    }
    const files = `sslmode=verify-ca sslrootcert=${known}/ca.pem sslcert=${known}/client.pem sslkey=${known}/own-client.key`;
    for (const node of ['pg-2', 'pg-3']) {
      const [row] = await real.sql<{ was: string }>(
        node,
        "SELECT current_setting('primary_conninfo') AS was",
      );
      await setting(node, `SET primary_conninfo = '${row?.was ?? ''} ${files}'`);
    }
    await real.streaming('pg-1', ['pg-2', 'pg-3']);
    const found = await preflight();
    expect(found).toMatchObject([
      {
        code: 'REPLICATION_LOGIN',
        node: 'pg-2',
        message: expect.stringMatching(/pg-1 .* pg-2\b.*unknown ca/) as string,
      },
      {
        code: 'REPLICATION_LOGIN',
        node: 'pg-2',
        message: expect.stringMatching(/pg-3 .* pg-2\b.*unknown ca/) as string,
      },
    ]);
    expect(found[0]?.remedy).toMatch(/pg-2.* ssl_ca_file/);
    await appendFile(join(other, 'ca.pem'), await readFile(join(known, 'ca.pem')));
    await reload('pg-2');
    expect(await preflight()).toEqual([]);
  });

  it('REPLICATION_UNTRIED: a check that cannot run is a risk that can be acknowledged', async () => {
    const artifacts = Object.fromEntries(
      Object.keys(real.cluster.artifacts).map((version) => [version, { path: real.sample.directory }]),
    );
    const found = await preflight({ ...real.cluster, artifacts });
    expect(found.map((o) => [o.code, o.node, o.acceptAs]).sort()).toEqual(
      ids.map((id) => ['REPLICATION_UNTRIED', id, 'replication-untried']),
    );
  });
});

/** Returns the cluster with one node's host declared as `installed`, with no-op commands. */
function asInstalled(cluster: ClusterSpec, id: string): ClusterSpec {
  const none = ['true'];
  const host = {
    kind: 'installed',
    dataDir: dataOf(id),
    user: sampleUser ?? userInfo().username,
    machine: { kind: 'local' },
    service: { kind: 'command', start: none, stop: none, status: none },
    package: { kind: 'command', version: none, check: none, install: none },
  };
  return { ...cluster, nodes: cluster.nodes.map((n) => (n.id === id ? { ...n, host } : n)) };
}

describe('R-PLAN-2: COMMITS_WOULD_WAIT: each candidate needs its synchronous quorum', () => {
  const names = async (rule: string): Promise<void> => {
    for (const id of ids) await setting(id, `SET synchronous_standby_names = '${rule}'`);
  };
  afterAll(async () => {
    for (const id of ids) await setting(id, 'RESET synchronous_standby_names');
  });
  const without = (id: string): ClusterSpec => ({
    ...real.cluster,
    nodes: real.cluster.nodes.filter((n) => n.id !== id),
  });

  it('reports a synchronous replica that is missing from the cluster file', async () => {
    await names('FIRST 1 ("pg-3", "pg-2")');
    expect(await preflight()).toEqual([]);
    const [found, ...others] = await preflight(without('pg-3'));
    expect(others).toEqual([]);
    expect(found).toMatchObject({ code: 'COMMITS_WOULD_WAIT', node: 'pg-2' });
    expect(found?.acceptAs).toBeUndefined();
    expect(found?.message).toContain('pg-3 streams from pg-1');
  });

  it.each(['*', 'ANY 1 (*)', 'ANY 1 ("PG-1", "PG-2")', 'FIRST 1 ("pg-3", "pg-2", "pg-1")'])(
    'the nodes in the cluster file satisfy %s',
    async (rule) => {
      await names(rule);
      expect(await preflight(without('pg-3'))).toEqual([]);
    },
  );

  it('reports a node that lists only itself as a synchronous standby', async () => {
    await names('"pg-2"');
    expect(await preflight()).toMatchObject([{ code: 'COMMITS_WOULD_WAIT', node: 'pg-2' }]);
  });
});
