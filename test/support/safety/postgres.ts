import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { expect } from 'vitest';
import { nodeSpec } from '../../../core/index.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { type CreateSubject, idsOf, type Subject } from './subject.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { loseProbeWrite } from '../postgres/kept-data.js';
import { samplePgDump } from '../../../lab/postgres/binaries.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';

const specialValues = {
  statement_timeout: '9min',
  idle_in_transaction_session_timeout: '9min',
  search_path: 'app, public',
  datestyle: 'SQL, DMY',
  timezone: 'Asia/Tokyo',
  default_transaction_isolation: 'repeatable read',
  default_text_search_config: 'pg_catalog.german',
  temp_file_limit: '9GB',
  'app.tenant': 'north',
};

const archiveTo = (name: string) => ({
  archive_mode: 'on',
  archive_command: `test ! -e ../broken # ${name}`,
});

export const postgres: CreateSubject = async () => {
  const sample = await createSampleCluster({ artifacts: ['17.10', '18.4'], settings: archiveTo('source') });
  await newDisk(sample);
  return subjectOf(sample);
};

/** Draining the only synchronous replica overrides a setting on the primary. */
export const twoPostgresNodes: CreateSubject = async () => ({
  ...(await subjectOf(await createSampleCluster({ nodes: 2 }))),
  upgrade: { to: '17.10', accept: ['sole-synchronous-replica-down'] },
});

/** The source and target of a blue/green upgrade. `primary` is that of the target. */
export const postgresPair: CreateSubject = async () => {
  const pgDump = await samplePgDump();
  const create = async (name: string, prefix: string, version: '17.10' | '18.4') => {
    const sample = await createSampleCluster({
      name,
      prefix,
      version,
      artifacts: [version],
      nodes: 1,
      logical: true,
      synchronous: null,
      settings: archiveTo(name),
    });
    return { ...sample, cluster: { ...sample.cluster, settings: { ...sample.cluster.settings, pgDump } } };
  };
  const [source, target] = await Promise.all([
    create('source', 'pg', '17.10'),
    create('target', 'new', '18.4'),
  ]);
  const both = await subjectOf({
    ...source,
    cluster: { ...source.cluster, nodes: [...source.cluster.nodes, ...target.cluster.nodes] },
    connection: (node) => (node === 'new-1' ? target : source).connection(node),
  });
  return {
    ...both,
    cluster: source.cluster,
    destination: target.cluster,
    primary: 'new-1',
    loseProbeWrites: () => loseProbeWrite(target, 'new-1'),
    destroy: () => target.destroy().then(() => source.destroy()),
  };
};

async function subjectOf(sample: SampleCluster): Promise<Subject> {
  const layout = (node: string) => layoutOf(nodeSpec(sample.cluster, node));
  async function sql<T extends object>(node: string, statement: string, login = {}): Promise<T[]> {
    // A failed connection also fails the query.
    const client = new pg.Client({ ...sample.connection(node), ...login }).on('error', () => undefined);
    await client.connect();
    return (await client.query<T>(statement).finally(() => client.end())).rows;
  }
  const countShutdowns = async () =>
    (await readFile(layout('pg-1').log, 'utf8')).split('received fast shutdown request').length - 1;
  async function reload(node: string): Promise<void> {
    const loadedAt = () => sql(node, 'SELECT pg_conf_load_time()::text');
    const before = await loadedAt();
    await sql(node, 'SELECT pg_reload_conf()');
    await expect.poll(loadedAt, { timeout: 60_000 }).not.toEqual(before);
  }
  await sql(
    'pg-1',
    "CREATE USER app PASSWORD 'app-secret'; CREATE TABLE public.app (key text PRIMARY KEY); GRANT INSERT ON public.app TO app",
  );
  return {
    ...sample,
    primary: 'pg-1',
    upgrade: { to: '17.10' },
    drift: { risk: 'setting/lock_timeout', line: "lock_timeout = '9min'" },
    configFile: (node) => join(layout(node).dataDir, 'postgresql.conf'),
    applyFile: reload,
    write: (node, key) =>
      sql(node, `INSERT INTO public.app VALUES ('${key}')`, {
        user: 'app',
        password: 'app-secret',
        options: '',
      }),
    readKeys: async (node) => (await sql<{ key: string }>(node, 'TABLE public.app')).map(({ key }) => key),
    loseProbeWrites: () => loseProbeWrite(sample, 'pg-1'),
    damage: {
      code: 'CONSUMER_STALLED',
      async cause() {
        const markers = idsOf(sample).map((id) => join(layout(id).directory, 'broken'));
        for (const marker of markers) await writeFile(marker, '');
        return () => Promise.all(markers.map((marker) => rm(marker)));
      },
    },
    failure: {
      // The primary crashes during its shutdown, which leaves enough time for a second attempt.
      async cause() {
        const launcher =
          "SELECT pid FROM pg_stat_activity WHERE backend_type = 'logical replication launcher'";
        const [{ pid } = expect.unreachable()] = await sql<{ pid: number }>('pg-1', launcher);
        process.kill(pid, 'SIGSTOP');
        try {
          await expect.poll(countShutdowns, { timeout: 120_000 }).toBe(1);
        } finally {
          process.kill(pid, 'SIGKILL');
        }
        return () => Promise.resolve();
      },
      count: countShutdowns,
    },
    async changes() {
      // The excluded settings would stop the test's own sessions, or need a value of a particular form.
      const rows = await sql<{ name: string; value: string }>(
        'pg-2',
        `SELECT lower(name) AS name,
                CASE vartype WHEN 'enum' THEN (array_remove(enumvals, setting))[1] WHEN 'string' THEN 'changed' WHEN 'bool' THEN (NOT setting::bool)::text
                     ELSE (setting::numeric + CASE WHEN setting::numeric + 1 > max_val::numeric THEN -1 ELSE 1 END)::text END AS value
           FROM pg_settings
          WHERE context <> 'internal' AND source = 'default'
            AND name !~ '^(ssl$|bonjour|default_with_oids|allow_alter|default_transaction_(read|iso)|transaction_|debug_|ssl_m|archive_|tcp_|log_min|log_.*_stats|sync_repl|exit_on|temp_file|max_stack)|_timeout$|_delay$'
            AND CASE vartype WHEN 'string' THEN name ~ '_command$|^syslog' WHEN 'enum' THEN cardinality(enumvals) > 1
                             WHEN 'bool' THEN true ELSE max_val::numeric - min_val::numeric >= 2 END`,
      );
      const others = Object.entries(specialValues).map(([name, value]) => ({ name, value }));
      return [...rows, ...others].map(({ name, value }) => ({
        risk: `setting/${name}`,
        line: `${name} = '${value}'`,
        // ALTER SYSTEM rejects a size of these buffers that is not a multiple of 16.
        ...(!name.endsWith('_buffers') && {
          async atRuntime(node: string) {
            await sql(node, `ALTER SYSTEM SET ${name} = '${value}'`).then(() => reload(node));
            return () => sql(node, `ALTER SYSTEM RESET ${name}`).then(() => reload(node));
          },
        }),
      }));
    },
  };
}
