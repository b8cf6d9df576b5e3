import { readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { z } from 'zod';
import {
  ClusterSpec,
  type EffectContext,
  type LaunchSpec,
  messageOf,
  nodeSpec,
  type NodeSpec,
} from '../../core/index.js';
import { createLocalHost } from '../../hosts/local/host.js';
import { layoutOf } from '../../hosts/local/layout.js';
import { processFacts } from '../../hosts/local/process-facts.js';
import { ifExists } from '../../util/errors.js';
import { superuser } from './configuration.js';

/** How to connect to one node with `pg`. */
interface SampleConnection {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  readonly connectionTimeoutMillis: number;
  /** Passes the login fence of a major upgrade. A client that stands for an application must omit it. */
  readonly options: string;
}

export interface SampleCluster {
  /** Holds everything of the cluster, `cluster.yaml` among it. */
  readonly directory: string;
  readonly cluster: ClusterSpec;
  /** The `Cluster` document, as in `cluster.yaml`. */
  readonly yaml: string;
  connection(nodeId: string, database?: string): SampleConnection;
  /** Stop every node cleanly, the first one first; the data stays. */
  stop(): Promise<void>;
  /** Stop every node, by force if need be, and remove the directory. */
  destroy(): Promise<void>;
}

export const sampleContext: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'sample',
};

export const sampleLaunch = (node: NodeSpec): LaunchSpec => ({
  executable: 'bin/postgres',
  args: ['-D', layoutOf(node).dataDir],
  env: {},
  stopSignal: 'SIGINT',
  pidFile: 'postmaster.pid',
});

const Document = z.object({
  metadata: z.object({ name: z.string() }),
  spec: z.record(z.string(), z.unknown()),
});

/** Find a sample cluster again by its directory, e.g. one that another process has made. */
export async function openSampleCluster(directory: string): Promise<SampleCluster> {
  const yaml = await readFile(join(directory, 'cluster.yaml'), 'utf8');
  const document = Document.parse(parse(yaml));
  const cluster = ClusterSpec.parse({ name: document.metadata.name, ...document.spec });
  const password = (await readFile(join(directory, 'password'), 'utf8')).trimEnd();
  const host = createLocalHost();

  const stop = async () => {
    for (const node of cluster.nodes) {
      await host(node).lifecycle.stop(sampleLaunch(node), { timeoutMs: 60_000, pollMs: 20 }, sampleContext);
    }
  };

  return {
    directory,
    cluster,
    yaml,
    connection(nodeId, database = 'postgres') {
      const { hostname, port } = new URL(`tcp://${nodeSpec(cluster, nodeId).address}`);
      const connectionTimeoutMillis = 10_000;
      return {
        host: hostname,
        port: Number(port),
        user: superuser,
        password,
        database,
        connectionTimeoutMillis,
        options: '-c local_preload_libraries=',
      };
    },
    stop,
    async destroy() {
      for (const node of cluster.nodes) await end(node);
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

/** SIGQUIT ends PostgreSQL without waiting for anything; a server that does not even do that is killed. */
async function end(node: NodeSpec): Promise<void> {
  const host = createLocalHost();
  const launch = sampleLaunch(node);
  const started = performance.now();
  await until(
    `node ${node.id} has ended`,
    async () => {
      const status = await host(node).lifecycle.status(launch, sampleContext);
      const force = performance.now() - started < 5000 ? 'SIGQUIT' : 'SIGKILL';
      if (status.kind === 'running') process.kill(status.pid, force);
      return status.kind === 'stopped' || (await isAbsent(node));
    },
    20_000,
  );
}

async function isAbsent(node: NodeSpec): Promise<boolean> {
  return (await ifExists(stat(layoutOf(node).directory))) === undefined;
}

/**
 * As a machine that loses its power: SIGKILL to the postmaster and to every process of its own at the same moment, so
 * that none of them writes or tells anything. Nothing starts it again.
 */
export async function loseNode(sample: SampleCluster, id: string): Promise<void> {
  const pids = await signalNode(sample, id, 'SIGKILL');
  // Its shared memory is taken over only when nobody is left who could write to it.
  await until(`every process of ${id} is gone`, async () => {
    const facts = await Promise.all(pids.map(processFacts));
    return facts.every((found) => found === undefined);
  });
}

/** Every process of a node stands still until it is called. @returns lets them go on */
export async function freezeNode(sample: SampleCluster, id: string): Promise<() => void> {
  const pids = await signalNode(sample, id, 'SIGSTOP');
  return () => {
    for (const pid of pids) signal(pid, 'SIGCONT');
  };
}

/** @returns the processes of the node, the postmaster first */
async function signalNode({ cluster }: SampleCluster, id: string, by: NodeJS.Signals): Promise<number[]> {
  const node = nodeSpec(cluster, id);
  const status = await createLocalHost()(node).lifecycle.status(sampleLaunch(node), sampleContext);
  if (status.kind !== 'running') throw new Error(`${id} does not run: it is ${status.kind}`);
  const listed = await readFile(`/proc/${status.pid}/task/${status.pid}/children`, 'utf8');
  const pids = [status.pid, ...listed.trim().split(/\s+/).filter(Boolean).map(Number)];
  for (const pid of pids) signal(pid, by);
  return pids;
}

/** Start it as it was left: it recovers by itself, as after a power cut. */
export async function startAgain({ cluster }: SampleCluster, id: string): Promise<void> {
  const node = nodeSpec(cluster, id);
  await createLocalHost()(node).lifecycle.start(sampleLaunch(node), sampleContext);
}

function signal(pid: number, by: NodeJS.Signals): void {
  try {
    process.kill(pid, by);
  } catch (error) {
    // Those of a postmaster that is gone may have noticed already.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/**
 * Ask until the answer is yes; an error counts as no and is told if it stays so.
 * @throws Error naming `what`, after `timeoutMs` (default 60 s)
 */
export async function until(what: string, ask: () => Promise<boolean>, timeoutMs = 240_000): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  let last = 'the answer was no';
  while (performance.now() < deadline) {
    try {
      if (await ask()) return;
      last = 'the answer was no';
    } catch (error) {
      last = messageOf(error);
    }
    await sleep(50);
  }
  throw new Error(`not within ${timeoutMs} ms: ${what} (${last})`);
}
