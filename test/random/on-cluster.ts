import { statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Client, Pool } from 'pg';
import type { ClusterSpec } from '../../core/index.js';
import { type Link, openLink } from '../../lab/network-cut.js';
import {
  freezeNode,
  loseNode,
  type SampleCluster,
  sampleContext,
  startAgain,
  until,
} from '../../lab/postgres/sample-cluster.js';
import { runOn, type ScenarioContext } from '../../lab/scenario/run.js';
import { makeSmallDisk, type SmallDisk } from '../../lab/small-disk.js';
import { createLocalHost } from '../../platforms/local/host.js';
import { readJournal } from '../../platforms/local/journal.js';
import { layoutOf } from '../../platforms/local/layout.js';
import { createSessions } from '../../systems/postgres/server/sessions.js';
import { createPostgresSystem } from '../../systems/postgres/system.js';
import { createSwitchover } from '../../systems/postgres/upgrade/switchover/switchover.js';
import { createSecretResolver } from '../../worker/secrets.js';
import type { MortalTemporal } from '../support/mortal-temporal.js';
import type { RandomRun } from './generate.js';
import { stageOf } from './stage.js';
import { judgeEnd, type Servers, succeeds, World } from './world.js';

const MiB = 1024 ** 2;

/** What is around the servers of a run, by the node's id. */
interface Surroundings {
  readonly links: Map<string, Link>;
  readonly disks: Map<string, SmallDisk>;
  readonly temporal: MortalTemporal;
}

/** The same run on real PostgreSQL servers. @returns what should never happen and did, in words */
export async function runOnCluster(plan: RandomRun, temporal: MortalTemporal): Promise<string[]> {
  const around: Surroundings = { links: new Map(), disks: new Map(), temporal };
  for (const mishap of plan.mishaps) {
    if (mishap.kind !== 'full-disk') continue;
    const id = `pg-${mishap.node + 1}`;
    if (!around.disks.has(id)) around.disks.set(id, await makeSmallDisk(600 * MiB));
  }
  try {
    return await runAmong(plan, around);
  } finally {
    await Promise.all([...around.links.values()].map((link) => link.close()));
    await Promise.all([...around.disks.values()].map((disk) => disk.remove()));
  }
}

async function runAmong(plan: RandomRun, around: Surroundings): Promise<string[]> {
  const found = new Set<string>();
  let world: World | undefined;
  const { state } = await runOn(
    stageOf(plan, (id) => around.disks.get(id)?.path),
    {
      before: async (sample) => {
        const cluster = await prepared(sample, plan, around.links);
        return plan.swapped ? swapped(cluster) : cluster;
      },
      workers: 2,
      async during(context) {
        world = new World(context, plan, around.temporal, serversOf(context, around));
        const watch = watchPrimaries(context);
        try {
          while (!(await world.isOver())) {
            const primaries = await watch.now();
            if (primaries.length > 1) found.add(`${primaries.join(' and ')} take writes at the same time`);
            await world.goOn();
            await delay(100);
          }
        } finally {
          watch.end();
        }
      },
      async after(context) {
        const primaries = await primariesOf(context);
        if (primaries.length !== 1) found.add(`primaries at the end: ${primaries.join(', ') || 'none'}`);
      },
    },
  );
  return [...found, ...judgeEnd(plan, state, world?.terminated === true)];
}

/** Everybody reaches the nodes by links that can be cut. */
async function prepared(
  sample: SampleCluster,
  { settings, add }: RandomRun,
  links: Surroundings['links'],
): Promise<ClusterSpec> {
  const { cluster } = sample;
  // A node that joins takes its port from its address, which is therefore its own.
  const members = cluster.nodes.filter((_, i) => !add.includes(i));
  for (const { id, address } of members) links.set(id, await openLink(address));
  const upstream = links.get(cluster.nodes[0]?.id ?? '')?.address.split(':')[1] ?? '';
  for (const { id } of members) {
    const client = new Client(sample.connection(id));
    await client.connect();
    try {
      const { rows } = await client.query<{ now: string }>(
        "SELECT current_setting('primary_conninfo') AS now",
      );
      const now = rows[0]?.now ?? '';
      const all = {
        ...settings,
        ...(now !== '' && { primary_conninfo: now.replace(/port=\d+/, `port=${upstream}`) }),
      };
      for (const [name, value] of Object.entries(all)) {
        await client.query(`ALTER SYSTEM SET ${name} = ${client.escapeLiteral(value)}`);
      }
      await client.query('SELECT pg_reload_conf()');
      if (now === '') continue;
      await until(`${id} streams through the link`, async () => {
        const found = await client.query(
          'SELECT FROM pg_stat_wal_receiver WHERE status = $1 AND sender_port = $2',
          ['streaming', Number(upstream)],
        );
        return found.rows.length === 1;
      });
    } finally {
      await client.end();
    }
  }
  return {
    ...cluster,
    nodes: cluster.nodes.map((n) => ({ ...n, address: links.get(n.id)?.address ?? n.address })),
  };
}

function swapped(cluster: ClusterSpec): ClusterSpec {
  const [a, b, c, ...rest] = cluster.nodes;
  return a && b && c
    ? { ...cluster, nodes: [a, { ...b, host: c.host }, { ...c, host: b.host }, ...rest] }
    : cluster;
}

/** Who takes writes, by sessions that are kept: ten log-ins a second on each node would cost more than the run. */
function watchPrimaries({ sample }: ScenarioContext) {
  const pools = sample.cluster.nodes.map(({ id }) => {
    const pool = new Pool({ ...sample.connection(id), connectionTimeoutMillis: 500, query_timeout: 1000 });
    pool.on('error', () => undefined);
    return { id, pool };
  });
  const ask = async ({ id, pool }: (typeof pools)[number]): Promise<string[]> => {
    try {
      const { rows } = await pool.query<{ it: boolean }>('SELECT NOT pg_is_in_recovery() AS it');
      return rows[0]?.it === true ? [id] : [];
    } catch {
      return [];
    }
  };
  return {
    now: async () => (await Promise.all(pools.map(ask))).flat(),
    // A node that is frozen answers no goodbye.
    end: () => pools.forEach(({ pool }) => void pool.end()),
  };
}

function primariesOf(context: ScenarioContext): Promise<string[]> {
  const primaries = watchPrimaries(context);
  return primaries.now().finally(primaries.end);
}

const serversOf = (context: ScenarioContext, around: Surroundings): Servers => ({
  async effects() {
    return (await Promise.all(context.cluster.nodes.map((n) => readJournal(layoutOf(n))))).flat().length;
  },
  async suffer(mishap, node, later) {
    const { sample } = context;
    switch (mishap.kind) {
      case 'killed-node':
        // Rollgate may have stopped it, or somebody else may be quicker.
        if (await succeeds(() => loseNode(sample, node))) {
          later(() => succeeds(() => startAgain(sample, node)));
        }
        return;
      case 'frozen-node': {
        const thaw = await freezeNode(sample, node).catch(() => undefined);
        if (thaw) later(thaw);
        return;
      }
      case 'cut-off': {
        const link = around.links.get(node);
        link?.cut({ kind: mishap.reset ? 'reset' : 'silent' });
        later(() => link?.mend());
        return;
      }
      case 'full-disk': {
        const disk = around.disks.get(node);
        if (!disk) return;
        const { blocks, bfree, bsize } = await statfs(disk.path);
        await succeeds(() => disk.resize((blocks - bfree) * bsize + 8 * bsize));
        later(async () => {
          await disk.resize(600 * MiB);
          // Its service manager does that, where it has ended.
          await succeeds(() => startAgain(sample, node));
        });
        return;
      }
      case 'restart-by-hand':
        await succeeds(() => startAgain(sample, node));
        return;
      case 'moved-by-hand':
        await succeeds(() => move(context, node));
    }
  },
});

/** By the book, with the same tools: the old primary is stopped first, and everything follows the new one. */
async function move(context: ScenarioContext, to: string): Promise<void> {
  const { cluster } = context;
  const host = createLocalHost();
  const secrets = createSecretResolver();
  const { launch } = createPostgresSystem({ host: () => host, secrets });
  const by = createSwitchover({ sessions: createSessions(secrets), host: () => host, launch });
  const [from] = await primariesOf(context);
  const ctx = { ...sampleContext, runId: 'by-hand' };
  const nodes = await by.look(cluster, 'default', { quick: false }, ctx);
  const primary = nodes.find((n) => n.node === from);
  if (primary?.kind !== 'primary' || from === to || nodes.some((n) => n.guard)) return;
  const limits = { timeoutMs: 20_000, pollMs: 20 };
  const held = await by.fence(cluster, primary.node, { ...limits, epoch: primary.epoch, heir: to }, ctx);
  try {
    await by.promote(cluster, to, held, { ...limits, begun: false }, ctx);
  } catch {
    await by.resume(cluster, primary.node, limits, ctx);
    return;
  }
  for (const { id } of cluster.nodes) {
    if (id !== to) await succeeds(() => by.rejoin(cluster, id, to, { ...limits, stopMs: 5000 }, ctx));
  }
}
