import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { requireFacet } from '../../../../activities/effect.js';
import { type ClusterSpec, nodeSpec } from '../../../../core/index.js';
import { writeOwned } from '../../../../lab/postgres/first-node.js';
import type { SampleCluster } from '../../../../lab/postgres/sample-cluster.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../../../adapters/hosts/local/run-as.js';
import { settingsOf } from '../../../../adapters/systems/postgres/server/sessions.js';
import { makeCertificates } from '../../../support/etcd/tls.js';
import { realCluster } from './fixture.js';
import { createStandbyFixture, ctx } from './standby/standby-fixture.js';

/** Enables TLS on pg-1. Returns the cluster with verification enabled, and an unrelated CA. */
async function enableTls(
  { cluster, directory }: SampleCluster,
  sql: (statement: string) => Promise<unknown>,
) {
  const { server } = await makeCertificates(join(directory, 'tls'));
  const key = `${server.key}.owned`;
  await writeOwned(key, await readFile(server.key), await resolveOwner(layoutOf(nodeSpec(cluster, 'pg-1'))));
  for (const [name, value] of Object.entries({ ssl_cert_file: server.cert, ssl_key_file: key, ssl: 'on' }))
    await sql(`ALTER SYSTEM SET ${name} = '${value}'`);
  await sql('SELECT pg_reload_conf()');
  return {
    verified: { ...cluster, settings: { ...cluster.settings, tls: { ca: server.ca } } },
    otherCa: (await makeCertificates(join(directory, 'other'))).server.ca,
  };
}

const trusting = (cluster: ClusterSpec, sslrootcert: string): ClusterSpec => ({
  ...cluster,
  settings: { ...cluster.settings, replication: { ...settingsOf(cluster).replication, sslrootcert } },
});

it('the first replica verifies the primary, and the plan reports a CA file that is wrong or missing', async () => {
  const real = await realCluster({ nodes: 1, synchronous: null, artifacts: [] }, ['pg-2']);
  onTestFinished(() => real.dispose());
  const { verified, otherCa } = await enableTls(real.sample, (statement) => real.sql('pg-1', statement));
  const growth = requireFacet(real.system, 'growth');
  const inspect = (cluster: ClusterSpec) =>
    growth.inspect(cluster, { members: ['pg-1'], add: ['pg-2'], rebuild: [], begun: [], version: '' }, ctx);

  const { obstacles, before } = await inspect(verified);
  expect(obstacles).toEqual([]);
  const rejected = [
    await inspect(trusting(verified, otherCa)),
    await inspect(trusting(verified, `${otherCa}.missing`)),
  ];
  for (const prospect of rejected) {
    expect(prospect.obstacles).toMatchObject([
      { code: 'REPLICATION_LOGIN', remedy: expect.stringContaining(otherCa) as string },
    ]);
  }

  await real
    .host(nodeSpec(verified, 'pg-2'))
    .software.install('17.5', verified.artifacts['17.5'], real.system.launch(verified, 'pg-2'), ctx);
  await growth.fill(verified, { node: 'pg-2', before }, ctx);
  await growth.start(verified, { node: 'pg-2', before }, ctx);
  await real.streaming('pg-1', ['pg-2']);
  const [receiver] = await real.sql<{ conninfo: string }>(
    'pg-2',
    'SELECT conninfo FROM pg_stat_wal_receiver',
  );
  expect(receiver?.conninfo).toContain('sslmode=verify-full');
});

it('the standby of a major upgrade verifies the source', async () => {
  const stage = await createStandbyFixture({ version: '17.10' }, 1);
  onTestFinished(() => stage.dispose());
  const { verified } = await enableTls(stage.source, (statement) => stage.ask('pg-1', statement));
  const pair = { ...stage.pair, source: verified };
  await stage.standby.prepare(pair, ctx);
  await stage.standby.follow(pair, {}, ctx);
  expect(await readFile(join(stage.workOf('new-1'), 'old/postgresql.conf'), 'utf8')).toContain('verify-full');
});
