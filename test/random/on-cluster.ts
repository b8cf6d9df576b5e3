import { chmod, readFile, statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Pool } from 'pg';
import { changingMigrationActivities, migrationIn, type RunState } from '../../core/index.js';
import { withOnly } from '../../core/with-only.js';
import type { Link } from '../../lab/network-cut.js';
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
import { createLocalHost } from '../../hosts/local/host.js';
import { readJournal } from '../../hosts/local/journal.js';
import { layoutOf } from '../../hosts/local/layout.js';
import { createSessions } from '../../systems/postgres/server/sessions.js';
import { createPostgresSystem } from '../../systems/postgres/system.js';
import { createSwitchover } from '../../systems/postgres/upgrade/switchover/switchover.js';
import { createSecretResolver } from '../../registry/secrets.js';
import { ifExists } from '../../util/errors.js';
import type { MortalTemporal } from '../support/mortal-temporal.js';
import { findLost, type IndependentClient, startClient } from './client.js';
import type { RandomRun } from './generate.js';
import { judgeEnd, type Verdict } from './judge.js';
import { type RandomSample, stageOf } from './stage.js';
import { type Servers, succeeds, World } from './world.js';

const MiB = 1024 ** 2;

/** What is around the servers of a run, by the node's id. */
interface Surroundings {
  readonly links: Map<string, Link>;
  readonly disks: Map<string, SmallDisk>;
  readonly temporal: MortalTemporal;
}

/** The same run on real PostgreSQL servers. */
export async function runOnCluster(plan: RandomRun, temporal: MortalTemporal): Promise<Verdict> {
  const around: Surroundings = { links: new Map(), disks: new Map(), temporal };
  for (const mishap of plan.mishaps) {
    if (mishap.kind !== 'full-disk') continue;
    const id = `pg-${mishap.node + 1}`;
    if (!around.disks.has(id)) around.disks.set(id, await makeSmallDisk(600 * MiB));
  }
  try {
    // A storage change creates directories next to the data directory, as the server's user.
    for (const { path } of around.disks.values()) await chmod(path, 0o777);
    return await runAmong(plan, around);
  } finally {
    await Promise.all([...around.links.values()].map((link) => link.close()));
    await Promise.all([...around.disks.values()].map((disk) => disk.remove()));
  }
}

type Context = ScenarioContext<RandomSample>;

/** The cluster of each node, by node ID. The nodes of the source come first. */
const clustersByNode = ({ source, target }: RandomSample): Map<string, SampleCluster> =>
  new Map(
    (target ? [source, target] : [source]).flatMap((side) =>
      side.cluster.nodes.map(({ id }) => [id, side] as const),
    ),
  );

async function runAmong(plan: RandomRun, around: Surroundings): Promise<Verdict> {
  const found = new Set<string>();
  let summary = '';
  const losesWorker = plan.mishaps.some(({ kind }) =>
    ['lost-reply', 'killed-worker', 'frozen-worker'].includes(kind),
  );
  await runOn(
    stageOf(plan, around.links, (id) => around.disks.get(id)?.path),
    {
      workers: losesWorker ? 2 : 1,
      async during(context) {
        const { sample } = context;
        const world = new World(context, plan, around.temporal, serversOf(context, around));
        const servers = new Map([...clustersByNode(sample)].map(([id, side]) => [id, side.connection(id)]));
        const client = startClient(plan.client, servers);
        const watch = watchPrimaries(sample.source);
        try {
          while (!(await world.isOver())) {
            // A major upgrade promotes no node of the source, and would count these sessions as application clients.
            const primaries = sample.target ? [] : await watch.now();
            if (primaries.length > 1) found.add(`${primaries.join(' and ')} take writes at the same time`);
            await world.goOn();
            await delay(100);
          }
          const state = await context.handle.result();
          const { violations, lost } = await checkLedger(client, sample, state);
          const verdict = judgeEnd(plan, state, {
            ...world.interventions,
            acknowledged: client.ledger.size,
            lost,
            fences: await countFences(context),
            plannedFences: sample.target ? 1 : world.plannedSwitchovers,
          });
          summary = verdict.summary;
          for (const violation of [...violations, ...verdict.violations]) found.add(violation);
        } finally {
          watch.end();
          await client.stop();
        }
      },
    },
  );
  return { summary, violations: [...found] };
}

/** At the end, exactly one node accepts writes. It belongs to the cluster that the run names, and has every acknowledged row. */
async function checkLedger(
  client: IndependentClient,
  { source, target }: RandomSample,
  state: RunState,
): Promise<{ violations: string[]; lost: number }> {
  const writable = new Set<string>();
  // A node may still be recovering from the last fault.
  await until(
    'a node accepts writes after the run',
    async () => {
      for (const node of await client.writeToAll()) writable.add(node);
      if (writable.size === 0) throw new Error([...client.errors].join('; '));
      return true;
    },
    90_000,
  );
  // A rejected plan does not say whether a terminated run had already cut over.
  const isCutOver =
    state.plan?.kind === 'refused'
      ? !source.cluster.nodes.some(({ id }) => writable.has(id))
      : migrationIn(state)?.authority === 'destination';
  const active = target && isCutOver ? target : source;
  const primary = active.cluster.nodes.find(({ id }) => writable.has(id));
  if (!primary) throw new Error(`only the inactive cluster accepts writes: ${[...writable].join(', ')}`);
  const lost = await findLost(client.ledger, active.connection(primary.id));
  const primaries = new Set([...writable, ...(await primariesOf(active))]);
  const violations = lost
    .slice(0, 5)
    .map(([id, node]) => `${node} acknowledged row ${id}, which ${primary.id} lacks`);
  if (primaries.size > 1) violations.push(`primaries at the end: ${[...primaries].join(', ')}`);
  return { violations, lost: lost.length };
}

/** A switchover fences by shutting the primary down. Only a primary logs a shutdown checkpoint; a replica logs a restartpoint. */
async function countFences(context: Context): Promise<number> {
  if (context.sample.target) return context.calls().filter(({ activity }) => activity === 'fenceSide').length;
  const logs = await Promise.all(
    context.cluster.nodes.map((node) => ifExists(readFile(layoutOf(node).log, 'utf8'))),
  );
  return logs.join().match(/checkpoint starting: shutdown/g)?.length ?? 0;
}

/** Who takes writes, by sessions that are kept: ten log-ins a second on each node would cost more than the run. */
function watchPrimaries(sample: SampleCluster) {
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

function primariesOf(sample: SampleCluster): Promise<string[]> {
  const primaries = watchPrimaries(sample);
  return primaries.now().finally(primaries.end);
}

const serversOf = (context: Context, around: Surroundings): Servers => ({
  nodes: [...clustersByNode(context.sample).keys()],
  // After the cutover, rollgate rejects this request.
  bringUp: async () => context.sample.discard?.(context.client).catch(console.error),
  async effects() {
    const changing: readonly string[] = changingMigrationActivities;
    if (context.sample.target)
      return context.calls().filter(({ activity }) => changing.includes(activity)).length;
    return (await Promise.all(context.cluster.nodes.map((n) => readJournal(layoutOf(n))))).flat().length;
  },
  async suffer(mishap, node, later) {
    const sample = clustersByNode(context.sample).get(node);
    if (!sample) throw new Error(`unknown node ${node}`);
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
        await move(context, node).catch(console.error);
    }
  },
});

/** By the book, with the same tools: the old primary is stopped first, and everything follows the new one. */
async function move(context: Context, to: string): Promise<void> {
  const { cluster } = context;
  const host = createLocalHost();
  const secrets = createSecretResolver();
  const { launch } = createPostgresSystem({ host, secrets });
  const by = createSwitchover({ sessions: createSessions(secrets), host, launch });
  const [from] = await primariesOf(context.sample.source);
  const ctx = { ...sampleContext, runId: 'by-hand' };
  const nodes = await by.look(cluster, 'default', { quick: false }, ctx);
  const primary = nodes.find((n) => n.node === from);
  if (primary?.kind !== 'primary' || from === to || nodes.some((n) => n.guard)) return;
  // The state of a node that is still being copied is unknown, which would prevent both the promotion and its reversal.
  const running = withOnly(
    cluster,
    nodes.flatMap((n) => (n.kind === 'primary' || n.kind === 'replica' ? n.node : [])),
  );
  if (nodes.find((n) => n.node === to)?.kind !== 'replica') return;
  const limits = { timeoutMs: 20_000, pollMs: 20 };
  const held = await by.fence(cluster, primary.node, { ...limits, epoch: primary.epoch, heir: to }, ctx);
  try {
    await by.promote(running, to, held, { ...limits, begun: false }, ctx);
  } catch (error) {
    console.error(error);
    await by.resume(running, primary.node, limits, ctx);
    return;
  }
  for (const { id } of cluster.nodes) {
    if (id !== to) await succeeds(() => by.rejoin(cluster, id, to, { ...limits, stopMs: 5000 }, ctx));
  }
}
