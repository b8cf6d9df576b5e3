import { type ChildProcess, spawn } from 'node:child_process';
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client, type ClientConfig } from 'pg';
import { type ClusterSpec, messageOf, type NodeId, nodeSpec } from '../../../core/index.js';
import { createLocalHost } from '../../../hosts/local/host.js';
import { layoutOf } from '../../../hosts/local/layout.js';
import { ownerOf, type ProcessOwner } from '../../../hosts/local/run-as.js';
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
import type { Changed } from '../run.js';
import { leftBehind, together } from '../together.js';
import { keepWriting, type Writer } from '../writer.js';

export interface PostgresChange extends Change {
  /** How the servers are made. */
  readonly sample?: Omit<SampleClusterOptions, 'name' | 'directory'>;
  /** In the `postgresql.conf` of every server. */
  readonly settings?: Settings | ((servers: Servers, node: NodeId) => Settings);
  /** Options of the replicas' connection to their primary; without a value one is left out. */
  readonly conninfo?: (servers: Servers) => Readonly<Record<string, string | undefined>>;
  /** The file of the data directory in which that connection stands; default `postgresql.auto.conf`. */
  readonly conninfoIn?: string;
  /** Replicas use no slots. */
  readonly slotless?: boolean;
  /** Where a server listens instead, by its number. */
  readonly address?: (number: number) => string;
  /** On the running servers, before they are stopped for what comes next. */
  readonly first?: (servers: Servers) => Promise<unknown>;
  /** With files, while the servers are down. */
  readonly files?: (servers: Servers) => Promise<unknown>;
  /** On the running cluster. */
  readonly then?: (servers: Servers) => Promise<unknown>;
  /** What its owner writes into the cluster file. */
  readonly file?: (cluster: ClusterSpec, servers: Servers) => Promise<ClusterSpec> | ClusterSpec;
  /** What stays as it is, whoever the primary is: a slot, and the replica that uses it. */
  readonly stays?: { readonly slot: string; readonly node?: NodeId };
  /** Who depended on the cluster and is left behind, in words. */
  readonly left?: (servers: Servers) => Promise<string | undefined>;
}

type Row = Partial<Record<string, string | number | boolean | null>>;
type Settings = Readonly<Record<string, string>>;

/** Three servers on this machine, with pg-1 as the primary, and what changes need to reach them. */
export interface Servers {
  readonly sample: SampleCluster;
  /** All of them, in the file or not. */
  readonly all: ClusterSpec;
  readonly ids: readonly NodeId[];
  /** By its number, from 1; the first one is the primary. */
  node(number: number): NodeId;
  readonly owner: ProcessOwner | undefined;
  data(node: NodeId, ...path: string[]): string;
  port(node: NodeId): string;
  /** As rollgate's role, unless another one is named; the session stays until the cluster goes. */
  open(node: NodeId, user?: string): Promise<Client>;
  ask(node: NodeId, sql: string): Promise<Row[]>;
  /** The one that takes writes now. */
  primary(): Promise<NodeId>;
  /** A program that runs until the cluster goes. */
  run(program: string, args: readonly string[]): ChildProcess;
}

/** Settings of a role are no matter of whoever looks here. */
const options =
  '-c default_transaction_read_only=off -c statement_timeout=0 -c search_path=public -c event_triggers=off';

/** https://www.postgresql.org/docs/17/config-setting.html */
const quoted = (value: string): string => `'${value.replaceAll(/['\\]/g, '$&$&')}'`;
const lines = (settings: Settings): string =>
  Object.entries(settings)
    .map(([name, value]) => `${name} = ${quoted(value)}\n`)
    .join('');

export async function makeServers(
  changes: readonly PostgresChange[],
  where: { name: string; directory: string },
): Promise<Changed> {
  const sample = await createSampleCluster({
    ...changes.reduce((all, { sample: own }) => ({ ...all, ...own }), {}),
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
    // Where they listen now.
    let places = sample.cluster;
    const connect = async (id: NodeId, user?: string): Promise<Client> => {
      const [host, port] = nodeSpec(places, id).address.split(':');
      const to: ClientConfig = {
        ...sample.connection(id),
        host,
        port: Number(port),
        options,
        query_timeout: 15_000,
      };
      const as = user === undefined ? {} : { user, password: user, options: undefined };
      const client = new Client({ ...to, ...as });
      client.on('error', () => undefined);
      await client.connect();
      return client;
    };
    const ask = async (id: NodeId, sql: string): Promise<Row[]> => {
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
      ask,
      port: portOf,
      ids: all.nodes.map((n) => n.id),
      node: (number) => all.nodes[number - 1]?.id ?? '',
      owner: await ownerOf(layoutOf(first)),
      data: (id, ...path) => join(layoutOf(nodeSpec(all, id)).dataDir, ...path),
      async open(id, user) {
        const client = await connect(id, user);
        sessions.push(client);
        return client;
      },
      async primary() {
        for (const { id } of all.nodes) {
          const said = await ask(id, 'SELECT pg_is_in_recovery() AS standby').catch(() => []);
          if (said[0]?.standby === false) return id;
        }
        throw new Error('nobody takes writes');
      },
      run(program, args) {
        const child = spawn(program, args, { stdio: 'ignore' });
        processes.push(child);
        return child;
      },
    };
    await apply(servers, changes, () => {
      places = all;
    });
    let cluster = all;
    for (const { file } of changes) cluster = (await file?.(cluster, servers)) ?? cluster;
    const before = await settingsOf(servers);
    return {
      cluster,
      to: '17.10',
      destroy,
      write: () => write(servers),
      look: (version) => look(servers, cluster, version, { before, changes }),
      left: () => leftBehind(changes, servers),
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
  await servers.ask(
    first,
    "CREATE ROLE app LOGIN PASSWORD 'app'; CREATE TABLE entry (no int PRIMARY KEY); GRANT ALL ON entry TO app",
  );
  for (const change of changes) await change.first?.(servers);
  await sample.stop();
  const conninfo = together<string | undefined>([
    { host: all.nodes[0]?.address.split(':')[0], port: servers.port(first), user: replicationUser },
    { passfile: join(sample.directory, 'replication.pgpass') },
    ...changes.map((c) => c.conninfo?.(servers)),
  ]);
  const file = changes.find((c) => c.conninfoIn)?.conninfoIn ?? 'postgresql.auto.conf';
  const slotless = changes.some((c) => c.slotless);
  for (const id of ids) {
    const [host = '', port = ''] = nodeSpec(all, id).address.split(':');
    const settings = changes.map(({ settings: of }) => (typeof of === 'function' ? of(servers, id) : of));
    const own = together([{ listen_addresses: host, port }, ...settings]);
    await appendFile(servers.data(id, 'postgresql.conf'), lines(own));
    const hba = await readFile(servers.data(id, 'pg_hba.conf'), 'utf8');
    await writeFile(servers.data(id, 'pg_hba.conf'), hba.replaceAll('127.0.0.1/32', '127.0.0.0/8'));
    if (id === first) continue;
    const pairs = Object.entries(together([{ application_name: id }, conninfo])).flatMap(([key, value]) =>
      value === undefined ? [] : `${key}='${value.replaceAll(/['\\]/g, '\\$&')}'`,
    );
    await writeFile(servers.data(id, 'postgresql.auto.conf'), '');
    const upstream = {
      primary_conninfo: pairs.join(' '),
      ...(!slotless && { primary_slot_name: slotOf(id) }),
    };
    await appendFile(servers.data(id, file), lines(upstream));
  }
  for (const { files } of changes) await files?.(servers);
  onStart();
  for (const id of ids) await startAgain({ ...sample, cluster: all }, id);
  await until('every replica streams again', async () => {
    const said = await Promise.all(
      others.map((id) => servers.ask(id, "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'")),
    );
    return said.every((rows) => rows.length === 1);
  });
  if (slotless) {
    await servers.ask(
      first,
      'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active',
    );
  }
  for (const { then } of changes) await then?.(servers);
}

function write(servers: Servers): Writer {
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
      const rows = await servers.ask(await servers.primary(), 'SELECT no FROM entry');
      return rows.map((row) => Number(row.no));
    },
  );
}

/** What is set on each server, but for what a switchover changes. */
async function settingsOf(servers: Servers): Promise<Map<NodeId, Map<string, string>>> {
  const all = new Map<NodeId, Map<string, string>>();
  for (const id of servers.ids) {
    const rows = await servers.ask(
      id,
      `SELECT name, setting FROM pg_settings WHERE source IN ('configuration file', 'command line')
       AND name NOT IN ('primary_conninfo', 'primary_slot_name')`,
    );
    all.set(id, new Map(rows.map((row) => [String(row.name), String(row.setting)])));
  }
  return all;
}

async function look(
  servers: Servers,
  cluster: ClusterSpec,
  version: string,
  {
    before,
    changes,
  }: {
    readonly before: Awaited<ReturnType<typeof settingsOf>>;
    readonly changes: readonly PostgresChange[];
  },
): Promise<string[]> {
  const staying = changes.flatMap((c) => c.stays ?? []);
  let faults: string[] = [];
  await until(
    'all is well',
    async () => {
      faults = await faultsOf(servers, cluster, version, staying);
      return faults.length === 0;
    },
    20_000,
  ).catch(() => undefined);
  const after = await settingsOf(servers).catch(() => undefined);
  for (const [id, settings] of after ?? []) {
    const was = before.get(id) ?? new Map<string, string>();
    for (const name of new Set([...was.keys(), ...settings.keys()])) {
      const [now = 'not set', then = 'not set'] = [settings.get(name), was.get(name)];
      if (now !== then) faults.push(`${name} of ${id} is ${now}, and was ${then}`);
    }
  }
  return faults;
}

async function faultsOf(
  servers: Servers,
  cluster: ClusterSpec,
  version: string,
  staying: readonly NonNullable<PostgresChange['stays']>[],
): Promise<string[]> {
  const faults: string[] = [];
  const primary = await servers.primary().catch(() => undefined);
  if (primary === undefined) faults.push('no server takes writes');
  // A commit that waits for a replica has no other end.
  else
    await servers
      .ask(primary, 'INSERT INTO entry VALUES (0) ON CONFLICT (no) DO UPDATE SET no = 0')
      .catch((error: unknown) => faults.push(`commits on ${primary} fail: ${messageOf(error)}`));
  const ids = cluster.nodes.map((n) => n.id);
  for (const id of ids) {
    try {
      const node = nodeSpec(servers.all, id);
      const { kind } = await createLocalHost()(node).lifecycle.status(sampleLaunch(node), sampleContext);
      if (kind !== 'running') faults.push(`${id} is ${kind} for its host`);
      const [row = {}] = await servers.ask(
        id,
        `SELECT split_part(current_setting('server_version'), ' ', 1) AS version, pg_is_in_recovery() AS standby,
           (SELECT sender_port::text FROM pg_stat_wal_receiver WHERE status = 'streaming') AS upstream,
           (SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming') AS host,
           (SELECT count(*)::int FROM pg_namespace WHERE nspname = 'rollgate') AS ours,
           (SELECT string_agg(slot_name, ', ') FROM pg_replication_slots
             WHERE NOT active AND restart_lsn IS NOT NULL
               AND slot_name <> ALL('{${staying.map((s) => s.slot).join()}}')) AS idle`,
      );
      if (row.version !== version) faults.push(`${id} has ${String(row.version)}`);
      if (id !== primary && row.standby === false)
        faults.push(`${id} takes writes as well as ${primary ?? 'nobody'}`);
      if (row.standby === true && primary !== undefined && !staying.some((s) => s.node === id)) {
        const { address } = nodeSpec(servers.all, primary);
        const follows = address.startsWith('127.0.0.1:')
          ? row.upstream === servers.port(primary)
          : row.host === address.split(':')[0];
        if (!follows) faults.push(`${id} follows ${String(row.upstream ?? 'nobody')}, and not ${primary}`);
      }
      if (row.ours !== 0) faults.push(`${id} has a schema of rollgate still`);
      if (row.idle !== null) faults.push(`${id} has slots that nobody uses: ${String(row.idle)}`);
    } catch (error) {
      faults.push(`${id} does not answer: ${messageOf(error)}`);
    }
  }
  return faults;
}
