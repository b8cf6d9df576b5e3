import { type ChildProcess, spawn } from 'node:child_process';
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client, type ClientConfig } from 'pg';
import { type ClusterSpec, messageOf, type NodeId, nodeSpec } from '../../../core/index.js';
import { createLocalHost } from '../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { resolveOwner, type ProcessOwner } from '../../../adapters/hosts/local/run-as.js';
import { createSampleCluster, type SampleClusterOptions } from '../../postgres/cluster.js';
import { replicationUser, slotOf } from '../../postgres/configuration.js';
import {
  type SampleCluster,
  sampleContext,
  sampleLaunch,
  startAgain,
  until,
} from '../../postgres/sample-cluster.js';
import type { Change } from '../generate.js';
import type { ChangedCluster } from '../run.js';
import { findBrokenDependents, mergeRecords } from '../combine.js';
import { keepWriting, type Writer } from '../writer.js';

/*
 * Builds and verifies the PostgreSQL clusters of the pairwise test (`../main.ts`). A sample cluster is
 * created, stopped, reconfigured with the changes and started again.
 */

export interface PostgresChange extends Change {
  /** Options for creating the sample cluster. */
  readonly sample?: Omit<SampleClusterOptions, 'name' | 'directory'>;
  /** Settings to append to each server's `postgresql.conf`. */
  readonly settings?: Settings | ((servers: Servers, node: NodeId) => Settings);
  /** Options for the replicas' `primary_conninfo`. An `undefined` value removes an option. */
  readonly conninfo?: (servers: Servers) => Readonly<Record<string, string | undefined>>;
  /** The file in the data directory that sets `primary_conninfo`. Defaults to `postgresql.auto.conf`. */
  readonly conninfoIn?: string;
  /** Replicas use no slots. */
  readonly slotless?: boolean;
  /** Overrides the listen address of the server with this number. */
  readonly address?: (number: number) => string;
  /** Runs before the servers are stopped for reconfiguration. */
  readonly prepare?: (servers: Servers) => Promise<unknown>;
  /** Edits files while the servers are stopped. */
  readonly files?: (servers: Servers) => Promise<unknown>;
  /** Runs after the servers have restarted. */
  readonly afterStart?: (servers: Servers) => Promise<unknown>;
  /** Adjusts the cluster file. */
  readonly file?: (cluster: ClusterSpec, servers: Servers) => Promise<ClusterSpec> | ClusterSpec;
  /** A slot, and optionally its replica, that is not expected to move to the new primary. */
  readonly stays?: { readonly slot: string; readonly node?: NodeId };
  /** Describes a dependent client that the upgrade broke, or returns `undefined` if there is none. */
  readonly checkDependents?: (servers: Servers) => Promise<string | undefined>;
}

type Row = Partial<Record<string, string | number | boolean | null>>;
type Settings = Readonly<Record<string, string>>;

/** Gives changes access to the local servers. */
export interface Servers {
  readonly sample: SampleCluster;
  /** All servers, including those that a change omits from the cluster file. */
  readonly all: ClusterSpec;
  readonly ids: readonly NodeId[];
  /** Returns a node's ID by its 1-based number. Node 1 is the initial primary. */
  node(number: number): NodeId;
  readonly owner: ProcessOwner | undefined;
  data(node: NodeId, ...path: string[]): string;
  port(node: NodeId): string;
  /** Opens a session, by default as rollgate's role, that lasts until the cluster is destroyed. */
  open(node: NodeId, user?: string): Promise<Client>;
  query(node: NodeId, sql: string): Promise<Row[]>;
  /** Returns the current primary. */
  primary(): Promise<NodeId>;
  /** Starts a process that runs until the cluster is destroyed. */
  run(binary: string, args: readonly string[]): ChildProcess;
}

/** These options keep the role settings and event triggers of a change from affecting the test's sessions. */
const options =
  '-c default_transaction_read_only=off -c statement_timeout=0 -c search_path=public -c event_triggers=off';

/** https://www.postgresql.org/docs/17/config-setting.html */
const quoted = (value: string): string => `'${value.replaceAll(/['\\]/g, '$&$&')}'`;
const formatSettings = (settings: Settings): string =>
  Object.entries(settings)
    .map(([name, value]) => `${name} = ${quoted(value)}\n`)
    .join('');

export async function makeServers(
  changes: readonly PostgresChange[],
  where: { name: string; directory: string },
): Promise<ChangedCluster> {
  const sample = await createSampleCluster({
    ...changes.reduce((all, { sample: overrides }) => ({ ...all, ...overrides }), {}),
    ...where,
  });
  const processes: ChildProcess[] = [];
  const sessions: Client[] = [];
  const destroy = async (): Promise<void> => {
    for (const child of processes) child.kill('SIGKILL');
    await Promise.all(sessions.map((client) => client.end().catch(() => undefined)));
    await sample.destroy();
  };
  try {
    const address = changes.find((c) => c.address)?.address;
    const all: ClusterSpec = {
      ...sample.cluster,
      nodes: sample.cluster.nodes.map((n, i) => (address ? { ...n, address: address(i + 1) } : n)),
    };
    const [first] = all.nodes;
    if (!first) throw new Error('there is no server');
    const portOf = (id: NodeId): string => nodeSpec(all, id).address.split(':')[1] ?? '';
    // Tracks the current listen addresses, which can change at the restart.
    let current = sample.cluster;
    const connect = async (id: NodeId, user?: string): Promise<Client> => {
      const [host, port] = nodeSpec(current, id).address.split(':');
      const to: ClientConfig = {
        ...sample.connection(id),
        host,
        port: Number(port),
        options,
        query_timeout: 15_000,
      };
      const login = user === undefined ? {} : { user, password: user, options: undefined };
      const client = new Client({ ...to, ...login });
      client.on('error', () => undefined);
      await client.connect();
      return client;
    };
    const query = async (id: NodeId, sql: string): Promise<Row[]> => {
      const client = await connect(id);
      try {
        return (await client.query<Row>(sql)).rows;
      } finally {
        await client.end();
      }
    };
    const servers: Servers = {
      sample,
      all,
      query,
      port: portOf,
      ids: all.nodes.map((n) => n.id),
      node: (number) => all.nodes[number - 1]?.id ?? '',
      owner: await resolveOwner(layoutOf(first)),
      data: (id, ...path) => join(layoutOf(nodeSpec(all, id)).dataDir, ...path),
      async open(id, user) {
        const client = await connect(id, user);
        sessions.push(client);
        return client;
      },
      async primary() {
        for (const { id } of all.nodes) {
          const result = await query(id, 'SELECT pg_is_in_recovery() AS standby').catch(() => []);
          if (result[0]?.standby === false) return id;
        }
        throw new Error('no server accepts writes');
      },
      run(binary, args) {
        const child = spawn(binary, args, { stdio: 'ignore' });
        processes.push(child);
        return child;
      },
    };
    await apply(servers, changes, () => {
      current = all;
    });
    let cluster = all;
    for (const { file } of changes) cluster = (await file?.(cluster, servers)) ?? cluster;
    const before = await readSettings(servers);
    return {
      cluster,
      to: '17.10',
      destroy,
      write: () => startWriter(servers),
      verify: (version) => verifyCluster(servers, cluster, version, { before, changes }),
      checkDependents: () => findBrokenDependents(changes, servers),
    };
  } catch (error) {
    await destroy();
    throw error;
  }
}

async function apply(
  servers: Servers,
  changes: readonly PostgresChange[],
  onStart: () => void,
): Promise<void> {
  const { sample, ids, all } = servers;
  const [first = '', ...others] = ids;
  await servers.query(
    first,
    "CREATE ROLE app LOGIN PASSWORD 'app'; CREATE TABLE entry (no int PRIMARY KEY); GRANT ALL ON entry TO app",
  );
  for (const change of changes) await change.prepare?.(servers);
  await sample.stop();
  const conninfo = mergeRecords<string | undefined>([
    { host: all.nodes[0]?.address.split(':')[0], port: servers.port(first), user: replicationUser },
    { passfile: join(sample.directory, 'replication.pgpass') },
    ...changes.map((c) => c.conninfo?.(servers)),
  ]);
  const file = changes.find((c) => c.conninfoIn)?.conninfoIn ?? 'postgresql.auto.conf';
  const slotless = changes.some((c) => c.slotless);
  for (const id of ids) {
    const [host = '', port = ''] = nodeSpec(all, id).address.split(':');
    const settings = changes.map(({ settings: value }) =>
      typeof value === 'function' ? value(servers, id) : value,
    );
    const overrides = mergeRecords([{ listen_addresses: host, port }, ...settings]);
    await appendFile(servers.data(id, 'postgresql.conf'), formatSettings(overrides));
    const hba = await readFile(servers.data(id, 'pg_hba.conf'), 'utf8');
    await writeFile(servers.data(id, 'pg_hba.conf'), hba.replaceAll('127.0.0.1/32', '127.0.0.0/8'));
    if (id === first) continue;
    const pairs = Object.entries(mergeRecords([{ application_name: id }, conninfo])).flatMap(
      ([key, value]) => (value === undefined ? [] : `${key}='${value.replaceAll(/['\\]/g, '\\$&')}'`),
    );
    await writeFile(servers.data(id, 'postgresql.auto.conf'), '');
    const upstream = {
      primary_conninfo: pairs.join(' '),
      ...(!slotless && { primary_slot_name: slotOf(id) }),
    };
    await appendFile(servers.data(id, file), formatSettings(upstream));
  }
  for (const { files } of changes) await files?.(servers);
  onStart();
  for (const id of ids) await startAgain({ ...sample, cluster: all }, id);
  await until('every replica streams again', async () => {
    const result = await Promise.all(
      others.map((id) => servers.query(id, "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'")),
    );
    return result.every((rows) => rows.length === 1);
  });
  if (slotless) {
    await servers.query(
      first,
      'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active',
    );
  }
  for (const { afterStart } of changes) await afterStart?.(servers);
}

function startWriter(servers: Servers): Writer {
  let session: Client | undefined;
  return keepWriting(
    async (no) => {
      const client = (session ??= await servers.open(await servers.primary(), 'app'));
      try {
        await client.query('INSERT INTO entry VALUES ($1)', [no]);
      } catch (error) {
        session = undefined;
        void client.end().catch(() => undefined);
        throw error;
      }
    },
    async () => {
      const rows = await servers.query(await servers.primary(), 'SELECT no FROM entry');
      return rows.map((row) => Number(row.no));
    },
  );
}

/** Reads each server's configured settings, except those that a switchover changes. */
async function readSettings(servers: Servers): Promise<Map<NodeId, Map<string, string>>> {
  const all = new Map<NodeId, Map<string, string>>();
  for (const id of servers.ids) {
    const rows = await servers.query(
      id,
      `SELECT name, setting FROM pg_settings WHERE source IN ('configuration file', 'command line')
       AND name NOT IN ('primary_conninfo', 'primary_slot_name')`,
    );
    all.set(id, new Map(rows.map((row) => [String(row.name), String(row.setting)])));
  }
  return all;
}

async function verifyCluster(
  servers: Servers,
  cluster: ClusterSpec,
  version: string,
  {
    before,
    changes,
  }: {
    readonly before: Awaited<ReturnType<typeof readSettings>>;
    readonly changes: readonly PostgresChange[];
  },
): Promise<string[]> {
  const staying = changes.flatMap((c) => c.stays ?? []);
  let problems: string[] = [];
  await until(
    'the cluster is healthy',
    async () => {
      problems = await findProblems(servers, cluster, version, staying);
      return problems.length === 0;
    },
    20_000,
  ).catch(() => undefined);
  const after = await readSettings(servers).catch(() => undefined);
  for (const [id, settings] of after ?? []) {
    const original = before.get(id) ?? new Map<string, string>();
    for (const name of new Set([...original.keys(), ...settings.keys()])) {
      const [now = 'not set', previous = 'not set'] = [settings.get(name), original.get(name)];
      if (now !== previous) problems.push(`${name} of ${id} is ${now}, and was ${previous}`);
    }
  }
  return problems;
}

async function findProblems(
  servers: Servers,
  cluster: ClusterSpec,
  version: string,
  staying: readonly NonNullable<PostgresChange['stays']>[],
): Promise<string[]> {
  const problems: string[] = [];
  const primary = await servers.primary().catch(() => undefined);
  if (primary === undefined) problems.push('no server accepts writes');
  // Only the query timeout ends a commit that waits for a missing synchronous replica.
  else
    await servers
      .query(primary, 'INSERT INTO entry VALUES (0) ON CONFLICT (no) DO UPDATE SET no = 0')
      .catch((error: unknown) => problems.push(`commits on ${primary} fail: ${messageOf(error)}`));
  const ids = cluster.nodes.map((n) => n.id);
  for (const id of ids) {
    try {
      const node = nodeSpec(servers.all, id);
      const { kind } = await createLocalHost()(node).lifecycle.status(sampleLaunch(node), sampleContext);
      if (kind !== 'running') problems.push(`${id} is ${kind} for its host`);
      const [row = {}] = await servers.query(
        id,
        `SELECT split_part(current_setting('server_version'), ' ', 1) AS version, pg_is_in_recovery() AS standby,
           (SELECT sender_port::text FROM pg_stat_wal_receiver WHERE status = 'streaming') AS upstream,
           (SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming') AS host,
           (SELECT count(*)::int FROM pg_namespace WHERE nspname = 'rollgate') AS ours,
           (SELECT string_agg(slot_name, ', ') FROM pg_replication_slots
             WHERE NOT active AND restart_lsn IS NOT NULL
               AND slot_name <> ALL('{${staying.map((s) => s.slot).join()}}')) AS idle`,
      );
      if (row.version !== version) problems.push(`${id} has ${String(row.version)}`);
      if (id !== primary && row.standby === false)
        problems.push(`${id} is a second primary in addition to ${primary ?? 'none'}`);
      if (row.standby === true && primary !== undefined && !staying.some((s) => s.node === id)) {
        const { address } = nodeSpec(servers.all, primary);
        const follows = address.startsWith('127.0.0.1:')
          ? row.upstream === servers.port(primary)
          : row.host === address.split(':')[0];
        if (!follows)
          problems.push(`${id} streams from ${String(row.upstream ?? 'no server')} instead of ${primary}`);
      }
      if (row.ours !== 0) problems.push(`${id} still has the rollgate schema`);
      if (row.idle !== null) problems.push(`${id} has inactive slots: ${String(row.idle)}`);
    } catch (error) {
      problems.push(`${id} is unreachable: ${messageOf(error)}`);
    }
  }
  return problems;
}
