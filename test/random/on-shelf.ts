import { setTimeout as delay } from 'node:timers/promises';
import { groupsIn, outcomeOf, type RunState } from '../../core/index.js';
import { type Link, openLink } from '../../lab/network-cut.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import type { ScenarioContext } from '../../lab/scenario/run.js';
import { runShelfScenario } from '../../lab/scenario/shelf.js';
import type { ShelfCluster } from '../../lab/shelf/cluster.js';
import type { DedicatedTemporal } from '../support/dedicated-temporal.js';
import type { RandomRun } from './generate.js';
import { checkRunInvariants, type Verdict } from './judge.js';
import type { KeyClient } from './key-client.js';
import { startShelfClient } from './shelf-client.js';
import { type Servers, succeeds, World } from './world.js';
import { checksByActivity } from '../../core/run/all-activities.js';

/** Executes a random run on shards of the sample service, shelf, and checks its invariants. */
export async function runOnShelf(plan: RandomRun, temporal: DedicatedTemporal): Promise<Verdict> {
  if (plan.kind === 'major') throw new Error('the sample service has no major upgrade');
  const [add = [], rebuild = []] = [plan.add, plan.rebuild].map((some) => some.map((i) => `n${i + 1}`));
  const fields = {
    approvals: { before: plan.approvals },
    onFailure: plan.onFailure,
    soak: '0ms',
    timeouts: { gate: '30s', drain: '20s', start: '30s', rejoin: '30s' },
  };
  const kinds = {
    upgrade: { upgrade: fields },
    growth: { growth: { ...fields, add, rebuild, catchUp: '30s' } },
    restart: { maintenance: { ...fields, switchBack: true } },
    storage: { storageChange: fields },
  };
  const found = new Set<string>();
  const links = new Map<string, Link>();
  /** The nodes that are allowed to be down because they are added, rebuilt or killed. */
  const excused = new Set([...add, ...rebuild]);
  const clients: KeyClient[] = [];
  const writes = { acknowledged: 0, lost: 0 };
  let world: World | undefined;
  try {
    const { state } = await runShelfScenario({
      sample: {
        shards: new Set(plan.groups).size,
        spares: add.length,
        version: plan.kind === 'upgrade' ? '1.0.0' : '2.0.0',
      },
      ...kinds[plan.kind],
      workers: 2,
      async before(sample) {
        const { cluster } = sample;
        for (const { id } of cluster.nodes.filter((n, i) => plan.groups.indexOf(n.group) === i))
          await until(`${id} leads`, async () => {
            await moveTo(sample, id);
            return (await statusOf(sample, id))['role'] === 'leader';
          });
        // The storage tool recognizes a stopped node by a refused connection, which a proxy cannot relay.
        const proxied = plan.kind === 'storage' ? [] : cluster.nodes;
        for (const [i, { id, address }] of proxied.entries())
          links.set(id, await openLink(address, plan.latencyMs[i]));
        for (const group of groupsIn(cluster)) {
          const addresses = plan.client.order.flatMap((i) =>
            plan.groups[i] === group ? (cluster.nodes[i]?.address ?? []) : [],
          );
          clients.push(startShelfClient(addresses, plan.client.reconnectMs));
        }
        return {
          ...cluster,
          nodes: cluster.nodes.map((n) => ({ ...n, address: links.get(n.id)?.address ?? n.address })),
        };
      },
      async during(context) {
        world = new World(context, plan, temporal, serversOf(context, links, excused));
        while (!(await world.isOver())) {
          const down = (await stoppedNodes(context.sample)).filter((id) => !excused.has(id));
          if (down.length > 1) found.add(`${down.join(' and ')} are down at the same time`);
          await world.goOn();
          await delay(100);
        }
      },
      async after({ sample }, { state: ended }) {
        for (const wrong of await checkNodes(sample, plan, ended, world?.terminated === true))
          found.add(wrong);
        for (const { acknowledged, lost } of await Promise.all(clients.map((client) => client.verify()))) {
          writes.acknowledged += acknowledged;
          writes.lost += lost;
        }
      },
    });
    if (!world) throw new Error('the run did not start');
    const { summary, violations } = checkRunInvariants(plan, state, {
      ...world.interventions,
      ...writes,
      fences: state.switchovers.length,
      // A fault on a node can cause an election, after which the run needs one more leadership transfer.
      plannedFences:
        world.plannedSwitchovers + world.interventions.injected.filter((fault) => 'node' in fault).length,
    });
    return { summary, violations: [...found, ...violations] };
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
    await Promise.all([...links.values()].map((link) => link.close()));
  }
}

/** Returns the node's status fields, which are missing if the node is unreachable. */
async function statusOf(sample: ShelfCluster, node: string): Promise<Record<string, string | undefined>> {
  const output = await sample.admin(node, 'status').catch(() => '');
  return Object.fromEntries(output.split('\n').map((line) => line.split('=', 2) as [string, string]));
}

async function moveTo(sample: ShelfCluster, node: string): Promise<void> {
  const { leader } = await statusOf(sample, node);
  if (leader && leader !== node) await succeeds(() => sample.admin(leader, 'transfer', node));
}

/** Checks one node at a time, because spawning a process blocks the event loop that also serves the proxies. */
async function stoppedNodes(sample: ShelfCluster): Promise<string[]> {
  const down: string[] = [];
  for (const { id } of sample.cluster.nodes) if ((await sample.node(id, 'status')) === '') down.push(id);
  return down;
}

async function checkNodes(
  sample: ShelfCluster,
  plan: RandomRun,
  state: RunState,
  terminated: boolean,
): Promise<string[]> {
  const found: string[] = [];
  const outcome = outcomeOf(state);
  const isSettled = outcome === 'completed' || outcome === 'rolled-back';
  if (state.writes?.linearizability?.verdict === 'violated')
    found.push('what clients saw is not linearizable');
  for (const group of groupsIn(sample.cluster)) {
    const ids = sample.cluster.nodes.filter((n) => n.group === group).map((n) => n.id);
    const leaders = async () =>
      (await Promise.all(ids.map((id) => statusOf(sample, id)))).filter((s) => s['role'] === 'leader');
    // The last fault may have only just ended.
    if (!(await succeeds(() => until('an election', async () => (await leaders()).length === 1))))
      found.push(`not one primary of ${group} at the end`);
    if (
      outcome === 'completed' &&
      state.writes &&
      !state.writes.groups?.some((g) => g.id === group && g.acknowledged > 0)
    )
      found.push(`no write to ${group} was acknowledged`);
  }
  if (!isSettled || (terminated && outcome !== 'completed')) return found;
  for (const [i, { id }] of sample.cluster.nodes.entries()) {
    if (outcome !== 'completed' && [...plan.add, ...plan.rebuild].includes(i)) continue;
    if (
      !(await succeeds(() =>
        until(`${id} answers`, async () => (await statusOf(sample, id))['version'] !== undefined),
      ))
    )
      found.push(`${id} is left down`);
    const { version } = await statusOf(sample, id);
    if (version !== (plan.kind === 'upgrade' && outcome !== 'completed' ? '1.0.0' : '2.0.0'))
      found.push(`${id} runs ${version ?? 'nothing'}`);
    const storages = (await sample.storages(id)).join();
    if (storages !== (plan.kind === 'storage' && outcome === 'completed' ? 'journal' : 'bolt'))
      found.push(`${id} has ${storages}`);
  }
  return found;
}

function serversOf(
  context: ScenarioContext<ShelfCluster>,
  links: ReadonlyMap<string, Link>,
  excused: Set<string>,
): Servers {
  const { sample } = context;
  const changing = Object.keys(checksByActivity);
  const start = (node: string) => succeeds(() => sample.node(node, 'start'));
  /** Identifies the nodes that the test may start. Only the run starts an empty spare node. */
  const hasData = async (node: string) => (await sample.storages(node).catch(() => [])).length > 0;
  return {
    nodes: sample.cluster.nodes.map((node) => node.id),
    effects: () =>
      Promise.resolve(
        context.calls().filter((c) => c.node !== undefined && changing.includes(c.activity)).length,
      ),
    async bringUp() {
      for (const node of await stoppedNodes(sample)) if (await hasData(node)) await start(node);
    },
    async suffer(fault, node, later) {
      const pid = Number(await sample.node(node, 'status'));
      // The run may already have stopped the process.
      const signal = (name: NodeJS.Signals) =>
        succeeds(() => Promise.resolve().then(() => pid > 0 && process.kill(pid, name)));
      switch (fault.kind) {
        // The service exits when it cannot write, so a full disk is equivalent to a crash.
        case 'full-disk':
        case 'killed-node':
          if (pid === 0) return;
          excused.add(node);
          await signal('SIGKILL');
          later(() => start(node));
          return;
        case 'frozen-node':
          await signal('SIGSTOP');
          later(() => signal('SIGCONT'));
          return;
        case 'cut-off':
          if (!links.has(node)) return this.suffer({ ...fault, kind: 'frozen-node' }, node, later);
          links.get(node)?.cut({ kind: fault.reset ? 'reset' : 'silent' });
          later(() => links.get(node)?.heal());
          return;
        case 'restart-by-hand':
          if (await hasData(node)) await start(node);
          return;
        case 'moved-by-hand':
          await moveTo(sample, node);
      }
    },
  };
}
