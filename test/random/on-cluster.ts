import { chmod, readFile, statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Pool } from 'pg';
import { migrationIn } from '../../core/kinds/major-upgrade/types.js';
import { outcomeOf, type RunState } from '../../core/index.js';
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
import { createLocalHost } from '../../adapters/hosts/local/host.js';
import { readJournal } from '../../adapters/hosts/local/journal.js';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import { createSessions } from '../../adapters/systems/postgres/server/sessions.js';
import { createPostgresSystem } from '../../adapters/systems/postgres/system.js';
import { createSwitchover } from '../../adapters/systems/postgres/upgrade/switchover/switchover.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { ifExists } from '../../adapters/util/errors.js';
import type { DedicatedTemporal } from '../support/dedicated-temporal.js';
import { findLost, type IndependentClient, query, startClient } from './client.js';
import type { RandomRun } from './generate.js';
import { checkRunInvariants, checkVersions, type Verdict } from './judge.js';
import { inPlaceVersions, type RandomSample, stageOf } from './stage.js';
import { countCalls, type Servers, succeeds, World } from './world.js';
import { inPlaceChanges } from '../../core/kinds/in-place-upgrade/activities.js';
import { migrationChanges } from '../../core/kinds/major-upgrade/activities.js';

const MiB = 1024 ** 2;
const inPlaceActivities = Object.keys(inPlaceChanges).filter((name) => name.endsWith('InPlace'));

/** The infrastructure used for fault injection. Proxies and disks are keyed by node ID. */
interface Infrastructure {
  readonly links: Map<string, Link>;
  readonly disks: Map<string, SmallDisk>;
  readonly temporal: DedicatedTemporal;
}

/** Executes a random run on real PostgreSQL servers and checks its invariants. */
export async function runOnCluster(plan: RandomRun, temporal: DedicatedTemporal): Promise<Verdict> {
  const infra: Infrastructure = { links: new Map(), disks: new Map(), temporal };
  for (const fault of plan.mishaps) {
    if (fault.kind !== 'full-disk') continue;
    const id = `pg-${fault.node + 1}`;
    if (!infra.disks.has(id)) infra.disks.set(id, await makeSmallDisk(600 * MiB));
  }
  try {
    // A storage change creates directories next to the data directory, as the server's user.
    for (const { path } of infra.disks.values()) await chmod(path, 0o777);
    return await runWithFaults(plan, infra);
  } finally {
    await Promise.all([...infra.links.values()].map((link) => link.close()));
    await Promise.all([...infra.disks.values()].map((disk) => disk.remove()));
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

async function runWithFaults(plan: RandomRun, infra: Infrastructure): Promise<Verdict> {
  const found = new Set<string>();
  let summary = '';
  const losesWorker = plan.mishaps.some(({ kind }) =>
    ['lost-reply', 'killed-worker', 'frozen-worker'].includes(kind),
  );
  await runOn(
    stageOf(plan, infra.links, (id) => infra.disks.get(id)?.path),
    {
      workers: losesWorker ? 2 : 1,
      async during(context) {
        const { sample } = context;
        const world = new World(context, plan, infra.temporal, serversOf(context, infra));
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
          if (plan.variant) violations.push(...(await checkInPlaceVersions(sample.source, state)));
          const verdict = checkRunInvariants(plan, state, {
            ...world.interventions,
            acknowledged: client.ledger.size,
            lost,
            fences: await countFences(context, plan),
            plannedFences: sample.target || plan.variant ? 1 : world.plannedSwitchovers,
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

async function checkInPlaceVersions(sample: SampleCluster, state: RunState): Promise<string[]> {
  const isSettled = ['completed', 'rolled-back'].includes(outcomeOf(state));
  const versions: Record<string, string> = {};
  for (const { id } of sample.cluster.nodes) {
    // The spare remains stopped until finalization.
    if (!isSettled && id === state.plan?.inPlace?.layout.spare) continue;
    await until(
      `${id} reports its version`,
      async () => {
        const [row] = await query<{ server_version: string }>(sample.connection(id), 'SHOW server_version');
        versions[id] = row?.server_version ?? '';
        return true;
      },
      90_000,
    );
  }
  if (new Set(Object.values(versions)).size > 1) return [`mixed versions: ${JSON.stringify(versions)}`];
  return checkVersions(versions, inPlaceVersions, state);
}

/** A switchover fences by shutting the primary down. Only a primary logs a shutdown checkpoint; a replica logs a restartpoint. */
async function countFences(context: Context, plan: RandomRun): Promise<number> {
  if (context.sample.target) return countCalls(context, ['fenceSide']);
  if (plan.variant) return countCalls(context, ['cutOverInPlace']);
  const logs = await Promise.all(
    context.cluster.nodes.map((node) => ifExists(readFile(layoutOf(node).log, 'utf8'))),
  );
  return logs.join().match(/checkpoint starting: shutdown/g)?.length ?? 0;
}

/**
 * Polls for primaries over persistent sessions. Ten logins a second per node would cost more than the run.
 */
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
    // Do not wait, because a frozen node does not complete the disconnect.
    end: () => pools.forEach(({ pool }) => void pool.end()),
  };
}

function primariesOf(sample: SampleCluster): Promise<string[]> {
  const primaries = watchPrimaries(sample);
  return primaries.now().finally(primaries.end);
}

const serversOf = (context: Context, infra: Infrastructure): Servers => ({
  nodes: [...clustersByNode(context.sample).keys()],
  // After the cutover, rollgate rejects this request.
  bringUp: async () => context.sample.discard?.(context.client).catch(console.error),
  async effects() {
    if (context.sample.target) return countCalls(context, Object.keys(migrationChanges));
    const journals = await Promise.all(context.cluster.nodes.map((n) => readJournal(layoutOf(n))));
    // An in-place upgrade writes few journal entries outside its outage.
    return journals.flat().length + countCalls(context, inPlaceActivities);
  },
  async suffer(fault, node, later) {
    const sample = clustersByNode(context.sample).get(node);
    if (!sample) throw new Error(`unknown node ${node}`);
    switch (fault.kind) {
      case 'killed-node':
        // Either call can fail, because rollgate or another fault may have stopped or started the node.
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
        const link = infra.links.get(node);
        link?.cut({ kind: fault.reset ? 'reset' : 'silent' });
        later(() => link?.heal());
        return;
      }
      case 'full-disk': {
        const disk = infra.disks.get(node);
        if (!disk) return;
        const { blocks, bfree, bsize } = await statfs(disk.path);
        await succeeds(() => disk.resize((blocks - bfree) * bsize + 8 * bsize));
        later(async () => {
          await disk.resize(600 * MiB);
          // Restart the server if it crashed, as a service manager would.
          await succeeds(() => startAgain(sample, node));
        });
        return;
      }
      case 'restart-by-hand':
        await succeeds(() => startAgain(sample, node));
        return;
      case 'moved-by-hand':
        await switchOverManually(context, node).catch(console.error);
    }
  },
});

/** Performs a manual switchover: fences the primary, promotes `to`, and repoints the other nodes. */
async function switchOverManually(context: Context, to: string): Promise<void> {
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
