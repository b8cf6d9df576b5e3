import { spawn } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { requireSwitchover } from '../../../../activities/effect.js';
import { Client } from 'pg';
import {
  type ClusterSpec,
  type ClusterView,
  type DataSystem,
  type EffectContext,
  type HostLookup,
  type HostStatus,
  nodeSpec,
  type FencedSwitchover,
} from '../../../../core/index.js';
import { createSampleCluster, type SampleClusterOptions } from '../../../../lab/postgres/cluster.js';
import { type SampleCluster, until } from '../../../../lab/postgres/sample-cluster.js';
import { withSpareNodes } from '../../../../lab/postgres/spare-nodes.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { createPostgresSystem } from '../../../../adapters/systems/postgres/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';

/** A running PostgreSQL sample cluster, the adapter under test, and helpers to query and disrupt nodes. */
export interface RealCluster {
  readonly sample: SampleCluster;
  readonly cluster: ClusterSpec;
  readonly system: DataSystem;
  readonly switchover: FencedSwitchover;
  readonly host: HostLookup;
  readonly ctx: EffectContext;
  sql<T extends object>(node: string, statement: string, values?: readonly unknown[]): Promise<T[]>;
  observe(): Promise<ClusterView>;
  status(node: string): Promise<HostStatus>;
  start(node: string): Promise<void>;
  stop(node: string): Promise<void>;
  /** Signals the postmaster and waits until it has exited. */
  kill(node: string, signal: 'SIGKILL' | 'SIGQUIT' | 'SIGINT'): Promise<void>;
  ready(node: string): Promise<void>;
  streaming(upstream: string, replicas: readonly string[]): Promise<void>;
  dispose(): Promise<void>;
}

/**
 * Starts a sample cluster.
 * @param spare IDs of additional nodes that are declared in the cluster file but have no data
 */
export async function realCluster(
  options: SampleClusterOptions = {},
  spare?: readonly string[],
): Promise<RealCluster> {
  const made = await createSampleCluster(options);
  const sample = spare ? await withSpareNodes(made, spare) : made;
  const { cluster } = sample;
  const host = createLocalHost({ startGraceMs: 20 });
  const system = createPostgresSystem({ host, secrets: createSecretResolver() });
  const switchover = requireSwitchover('fence', system);
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'run-under-test',
  };

  const sql: RealCluster['sql'] = async <T extends object>(
    node: string,
    statement: string,
    values: readonly unknown[] = [],
  ) => {
    const client = new Client(sample.connection(node));
    client.on('error', () => undefined);
    try {
      await client.connect();
      return (await client.query<T>(statement, [...values])).rows;
    } finally {
      await client.end();
    }
  };
  const status: RealCluster['status'] = (node) =>
    host(nodeSpec(cluster, node)).lifecycle.status(system.launch(cluster, node), ctx);

  const real: RealCluster = {
    sample,
    cluster,
    system,
    switchover,
    host,
    ctx,
    sql,
    status,
    observe: () => system.observe(cluster, ctx),
    start: (node) => host(nodeSpec(cluster, node)).lifecycle.start(system.launch(cluster, node), ctx),
    stop: (node) =>
      host(nodeSpec(cluster, node)).lifecycle.stop(
        system.launch(cluster, node),
        { timeoutMs: 30_000, pollMs: 5 },
        ctx,
      ),
    async kill(node, signal) {
      const now = await status(node);
      if (now.kind !== 'running') throw new Error(`${node} does not run`);
      process.kill(now.pid, signal);
      await until(`${node} is gone`, async () => (await status(node)).kind === 'stopped');
    },
    ready: (node) => until(`${node} answers`, async () => (await sql(node, 'SELECT 1')).length === 1),
    streaming: (upstream, replicas) =>
      until(`${replicas.join(', ')} stream from ${upstream}`, async () => {
        const rows = await sql<{ name: string }>(
          upstream,
          "SELECT application_name AS name FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn IS NOT NULL",
        );
        return replicas.every((id) => rows.some((r) => r.name === id));
      }),
    dispose: () => sample.destroy(),
  };
  // The default reconnect interval of 5 seconds would dominate the test duration.
  for (const { id } of made.cluster.nodes) {
    await sql(id, "ALTER SYSTEM SET wal_retrieve_retry_interval = '50ms'");
    await sql(id, 'SELECT pg_reload_conf()');
  }
  return real;
}

/**
 * Starts a node outside rollgate, as `pg_ctl start` or a service manager would. Retries until the node
 * responds, because the previous postmaster may still be exiting.
 */
export async function startExternally(
  real: RealCluster,
  node: string,
  extraArgs: readonly string[] = [],
): Promise<void> {
  const { executable, args } = real.system.launch(real.cluster, node);
  const { current, dataDir } = layoutOf(nodeSpec(real.cluster, node));
  const { uid, gid } = await stat(dataDir);
  const program = join(current, executable);
  let finished = false;
  const start = (): void => {
    const child = spawn(program, [...args, ...extraArgs], { detached: true, stdio: 'ignore', uid, gid });
    child.once('exit', () => {
      if (!finished) setTimeout(start, 20);
    });
    child.unref();
  };
  start();
  try {
    await real.ready(node);
  } finally {
    finished = true;
  }
}

export const codesOf = (view: ClusterView): string[] => [...new Set(view.obstacles.map((o) => o.code))];

export { until };
