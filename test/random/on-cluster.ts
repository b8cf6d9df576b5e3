import { statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import {
  type ClusterSpec,
  type ControlInput,
  failedWith,
  isOver,
  outcomeOf,
  type RunState,
  waitsFor,
} from '../../core/index.js';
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
import { type Mishap, mostRefusals, type RandomRun } from './generate.js';
import { stageOf } from './stage.js';

/** Real servers and workers take about as many times longer than models. */
const slower = 20;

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
  const { state } = await runOn(
    stageOf(plan, (id) => around.disks.get(id)?.path),
    {
      before: async (sample) => {
        const cluster = await prepared(sample, plan, around.links);
        return plan.swapped ? swapped(cluster) : cluster;
      },
      workers: 2,
      async during(context) {
        const world = new World(context, plan, around);
        while (!(await world.isOver())) {
          const primaries = await primariesOf(context);
          if (primaries.length > 1) found.add(`${primaries.join(' and ')} take writes at the same time`);
          await world.goOn();
          await delay(100);
        }
      },
      async after(context) {
        const primaries = await primariesOf(context);
        if (primaries.length !== 1) found.add(`primaries at the end: ${primaries.join(', ') || 'none'}`);
      },
    },
  );
  const { writes, borrowed, leftUndone } = state;
  if (writes && writes.lost > 0)
    found.add(`${writes.lost} of ${writes.acknowledged} acknowledged writes are lost`);
  const why = (failedWith(state) ?? state.cause)?.message ?? '';
  process.stderr.write(`  ${outcomeOf(state)}, ${writes?.acknowledged ?? 0} writes ${why}\n`);
  // A second storage outlasts a run that has neither accepted it nor gone back.
  const isSettled = ['completed', 'rolled-back'].includes(outcomeOf(state));
  if (borrowed.some((b) => b.kind !== 'storage' || isSettled) && leftUndone.length === 0)
    found.add(`borrowed: ${borrowed.map((b) => b.id).join(', ')}`);
  if (outcomeOf(state) === 'running') found.add('the run does not end');
  return [...found];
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

async function primariesOf({ sample }: ScenarioContext): Promise<string[]> {
  const asked = sample.cluster.nodes.map(async ({ id }) => {
    const client = new Client({
      ...sample.connection(id),
      connectionTimeoutMillis: 500,
      query_timeout: 1000,
    });
    client.on('error', () => undefined);
    try {
      await client.connect();
      const { rows } = await client.query<{ it: boolean }>('SELECT NOT pg_is_in_recovery() AS it');
      return rows[0]?.it === true ? [id] : [];
    } catch {
      return [];
    } finally {
      void client.end().catch(() => undefined);
    }
  });
  return (await Promise.all(asked)).flat();
}

/** What goes wrong, at its time, and what an operator does about it. */
class World {
  readonly #left;
  readonly #pending = new Set<Promise<unknown>>();
  #tries = 0;
  #terminated = false;
  #refusals = 0;
  /** What was done to the hosts before the run. */
  #before: number | undefined;

  constructor(
    private readonly context: ScenarioContext,
    plan: RandomRun,
    private readonly around: Surroundings,
  ) {
    this.#left = [...plan.mishaps];
  }

  async isOver(): Promise<boolean> {
    const state = await this.#status();
    if (!state || !isOver(state)) return false;
    const isRefused = this.#terminated && failedWith(state)?.code === 'PLAN_REFUSED';
    if (isRefused && ++this.#refusals <= mostRefusals) {
      await delay(1000);
      await succeeds(() => this.context.startAgain());
      return false;
    }
    await Promise.all(this.#pending);
    return true;
  }

  async goOn(): Promise<void> {
    const lines = await Promise.all(this.context.cluster.nodes.map((n) => readJournal(layoutOf(n))));
    this.#before ??= lines.flat().length;
    const effects = lines.flat().length - this.#before;
    while ((this.#left[0]?.before ?? Infinity) <= effects) {
      const mishap = this.#left.shift();
      if (mishap) await this.#happen(mishap);
    }
    await this.#operate(await this.#status());
  }

  async #status(): Promise<RunState | undefined> {
    return this.context.handle.status().catch(() => undefined);
  }

  async #operate(state: RunState | undefined): Promise<void> {
    if (!state) return;
    const { plan, status } = state;
    if (waitsFor(state)) await this.#ask('approve', { planHash: plan?.hash });
    else if (status.kind === 'paused') await this.#ask('resume');
    else if (status.kind === 'blocked' && failedWith(state)?.code !== 'NO_PRIMARY') {
      this.#tries++;
      await delay(1000);
      await this.#ask(this.#tries < 5 ? 'retry' : this.#tries < 8 ? 'rollback' : 'abort');
    }
  }

  /** A request that does not fit any more is refused, which is as good. */
  async #ask(
    what: 'approve' | 'resume' | 'retry' | 'rollback' | 'abort' | 'pause',
    input: ControlInput = {},
  ): Promise<void> {
    await this.context.handle[what](input).catch(() => undefined);
  }

  async #happen(mishap: Mishap): Promise<void> {
    const { sample, worker, cluster } = this.context;
    const node = 'node' in mishap ? (cluster.nodes[mishap.node]?.id ?? '') : '';
    switch (mishap.kind) {
      case 'lost-reply':
      case 'killed-worker':
        worker.kill();
        return;
      case 'frozen-worker': {
        const pid = worker.pids.at(-1) ?? 0;
        process.kill(pid, 'SIGSTOP');
        // Another mishap may have killed it.
        this.#later(mishap.ms, () =>
          succeeds(() => Promise.resolve().then(() => process.kill(pid, 'SIGCONT'))),
        );
        return;
      }
      case 'killed-node':
        // Rollgate may have stopped it, or somebody else may be quicker.
        if (await succeeds(() => loseNode(sample, node))) {
          this.#later(mishap.ms, () => succeeds(() => startAgain(sample, node)));
        }
        return;
      case 'frozen-node': {
        const thaw = await freezeNode(sample, node).catch(() => undefined);
        if (thaw) this.#later(mishap.ms, thaw);
        return;
      }
      case 'cut-off': {
        const link = this.around.links.get(node);
        link?.cut({ kind: mishap.reset ? 'reset' : 'silent' });
        this.#later(mishap.ms, () => link?.mend());
        return;
      }
      case 'full-disk': {
        const disk = this.around.disks.get(node);
        if (!disk) return;
        const { blocks, bfree, bsize } = await statfs(disk.path);
        await succeeds(() => disk.resize((blocks - bfree) * bsize + 8 * bsize));
        this.#later(mishap.ms, async () => {
          await disk.resize(600 * MiB);
          // Its service manager does that, where it has ended.
          await succeeds(() => startAgain(sample, node));
        });
        return;
      }
      case 'killed-temporal':
        await this.around.temporal.lose(mishap.ms * slower);
        return;
      case 'terminated':
        this.#terminated = true;
        await this.around.temporal.terminate(cluster.name);
        await succeeds(() => this.context.startAgain());
        return;
      case 'restart-by-hand':
        await succeeds(() => startAgain(sample, node));
        return;
      case 'moved-by-hand':
        await succeeds(() => this.#move(node));
        return;
      case 'operator':
        await this.#ask(mishap.asks);
    }
  }

  #later(ms: number, happens: () => unknown): void {
    const pending = delay(ms * slower).then(happens);
    this.#pending.add(pending);
  }

  /** By the book, with the same tools: the old primary is stopped first, and everything follows the new one. */
  async #move(to: string): Promise<void> {
    const { cluster } = this.context;
    const host = createLocalHost();
    const secrets = createSecretResolver();
    const { launch } = createPostgresSystem({ host: () => host, secrets });
    const by = createSwitchover({ sessions: createSessions(secrets), host: () => host, launch });
    const [from] = await primariesOf(this.context);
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
}

const succeeds = (body: () => Promise<unknown>): Promise<boolean> =>
  body().then(
    () => true,
    () => false,
  );
