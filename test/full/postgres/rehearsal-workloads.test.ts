import { spawn } from 'node:child_process';
import { copyFileSync, mkdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { createRehearsal } from '../../../adapters/systems/postgres/rehearsal/rehearsal.js';
import { describeCoverage, shareAt } from '../../../core/kinds/rehearsal/results.js';
import type { Results } from '../../../core/ports/findings.js';
import { applications } from '../../../lab/clients/workloads.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { permitBackups, sampleRehearsal } from '../../../lab/postgres/rehearsal.js';
import { runSql } from '../../../lab/postgres/run-sql.js';
import { type SampleCluster, sampleContext as ctx } from '../../../lab/postgres/sample-cluster.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { rollgate } from '../../support/client/rollgate.js';

const facet = createRehearsal({
  host: createHosts({ scratch: '/nonexistent' }),
  secrets: createSecretResolver(),
});

describe.each(Object.entries(applications))('the workload of %s', (name, application) => {
  let sample: SampleCluster;
  let log: string;
  const sql = (...statements: string[]) => runSql(sample, 'pg-1', 'postgres', ...statements);

  beforeAll(async () => {
    const settings = { shared_preload_libraries: 'pg_stat_statements', log_line_prefix: '%m [%p] %q%u@%d ' };
    sample = await createSampleCluster({
      nodes: 1,
      version: '15.18',
      artifacts: ['18.4'],
      synchronous: null,
      settings,
    });
    await Promise.all([newDisk(sample), permitBackups(sample)]);
    await sql("CREATE ROLE app LOGIN CREATEDB PASSWORD 'app'", 'CREATE DATABASE app OWNER app');
    await runSql(sample, 'pg-1', 'app', 'CREATE EXTENSION pg_stat_statements');
    const cwd = join(sample.directory, name);
    mkdirSync(cwd);
    const use = await application({ cwd, port: sample.connection('pg-1').port });
    await sql('ALTER ROLE app SET log_min_duration_statement = 0');
    await runSql(sample, 'pg-1', 'app', 'SELECT pg_stat_statements_reset()');
    await use();
    copyFileSync(join(sample.directory, 'pg-1/log/node.log'), (log = join(sample.directory, 'workload.log')));
    await sql(
      'SET pg_stat_statements.track = none',
      'ALTER ROLE app RESET ALL',
      'CREATE DATABASE twin TEMPLATE app OWNER app',
    );
    await runSql(sample, 'pg-1', 'twin', 'SET pg_stat_statements.track = none', 'VACUUM FULL ANALYZE');
  }, 1_500_000);
  afterAll(() => sample.destroy());

  async function rehearse(workload: { log?: string[] }) {
    const spec = await sampleRehearsal(sample, { workload });
    onTestFinished(() => facet.remove(spec, ctx));
    for (const step of ['copy', 'upgrade', 'refresh', 'verify', 'compare'] as const)
      await facet[step](spec, ctx);
    const results = await facet.results(spec, ctx);
    const { findings, coverage = expect.unreachable() } = results;
    console.log(
      `${name}, from ${workload.log ? 'the log' : 'pg_stat_statements'}: ${describeCoverage(coverage)}`,
      coverage.parts.filter(({ reason }) => reason.includes('constraint')),
    );
    expect(findings).toEqual([]);
    return coverage;
  }

  it('is executed or planned to 95% from pg_stat_statements', async () => {
    expect(shareAt(await rehearse({}), 'not-covered')).toBeLessThanOrEqual(0.05);
  });

  it('is executed to 90% from a log', async () => {
    expect(shareAt(await rehearse({ log: [log] }), 'executed')).toBeGreaterThanOrEqual(0.9);
  });

  it('has no findings on the same version in ten of ten comparisons, with every core busy', async () => {
    const loads = Array.from({ length: availableParallelism() }, () =>
      spawn('sh', ['-c', 'while :; do :; done']),
    );
    onTestFinished(() => loads.forEach((load) => load.kill()));
    const urls = ['app', 'twin'].map(
      (database) => `postgres://app:app@127.0.0.1:${sample.connection('pg-1').port}/${database}`,
    );
    await sql("ALTER ROLE app SET pg_stat_statements.track = 'none'");
    for (let round = 0; round < 10; round++)
      for (const source of [[], ['--log', log]]) {
        const { code, stdout, stderr } = await rollgate([
          'compare',
          ...urls,
          '--allow-writes',
          '-o',
          'json',
          ...source,
        ]);
        expect((JSON.parse(stdout) as Results).findings).toEqual([]);
        expect(code, stderr).toBe(0);
      }
  }, 900_000);
});
