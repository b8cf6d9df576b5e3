import { setTimeout as delay } from 'node:timers/promises';
import { nodeSpec } from '../../core/index.js';
import { sampleContext, until } from '../../lab/postgres/sample-cluster.js';
import { runOn, sampleUpgrade, type ScenarioContext, type ScenarioSetup } from '../../lab/scenario/run.js';
import { createAdapters } from '../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import type { DedicatedTemporal } from '../support/dedicated-temporal.js';
import type { RandomRun } from './generate.js';
import { checkRunInvariants, checkVersions, type Verdict } from './judge.js';
import { startKeyClient } from './key-client.js';
import type { CreateService, Service } from './services.js';
import { probe, timeouts } from './stage.js';
import { countCalls, type Servers, succeeds, World } from './world.js';
import { checksByActivity } from '../../core/run/all-activities.js';

/** Executes a random rolling upgrade of Valkey, Vault or etcd and checks its invariants. */
export async function runOnService(
  create: CreateService,
  plan: RandomRun,
  temporal: DedicatedTemporal,
): Promise<Verdict> {
  let service: Service;
  const setup: ScenarioSetup<Service> = {
    make: async (where) => (service = await create(where)),
    start(client, cluster) {
      const upgrade = sampleUpgrade(cluster, {
        to: service.versions[1],
        accept: service.accept,
        approvals: { before: plan.approvals },
        onFailure: plan.onFailure,
        soak: '0ms',
        timeouts,
        probe,
      });
      return client.start({ cluster, upgrade });
    },
  };
  let verdict: Verdict | undefined;
  await runOn(setup, {
    // A second worker takes over from a suspended one, which then resumes with stale work.
    workers: plan.mishaps.some(({ kind }) => kind === 'frozen-worker') ? 2 : 1,
    async during(context) {
      verdict = await runWithFaults(context, plan, temporal);
    },
  });
  if (!verdict) throw new Error('the run did not start');
  return verdict;
}

async function runWithFaults(
  context: ScenarioContext<Service>,
  plan: RandomRun,
  temporal: DedicatedTemporal,
): Promise<Verdict> {
  const { sample } = context;
  const servers = serversOf(context);
  const world = new World(context, plan, temporal, servers);
  const order = plan.client.order.flatMap((i) => servers.nodes[i] ?? []);
  const client = startKeyClient(order, plan.client.reconnectMs, sample);
  try {
    while (!(await world.isOver())) {
      await world.goOn();
      await delay(100);
    }
    const state = await context.handle.result();
    const versions = await awaitServing(sample);
    const { interventions } = world;
    const { summary, violations } = checkRunInvariants(plan, state, {
      ...interventions,
      ...(await client.verify()),
      fences: state.switchovers.length,
      // A fault on a node can cause an election, after which the run needs one more leadership transfer.
      plannedFences: world.plannedSwitchovers + interventions.injected.filter((f) => 'node' in f).length,
    });
    return {
      summary: `${summary}, versions: ${Object.values(versions).join(' ')}`,
      violations: [...violations, ...checkVersions(versions, sample.versions, state)],
    };
  } finally {
    await client.stop();
  }
}

/** Waits until the cluster has recovered from the last fault, and returns the version of each node. */
async function awaitServing(service: Service): Promise<Record<string, string>> {
  const versions: Record<string, string> = {};
  await until(
    'all nodes serve, with one primary',
    async () => {
      let primaries = 0;
      for (const { id } of service.cluster.nodes) {
        const { version, isLeader } = await service.status(id);
        versions[id] = version;
        if (isLeader) primaries++;
      }
      return primaries === 1;
    },
    90_000,
  );
  return versions;
}

function serversOf(context: ScenarioContext<Service>): Servers {
  const { sample, cluster } = context;
  const adapters = createAdapters({ secrets: createSecretResolver() });
  const lifecycleOf = (node: string) => adapters.host(nodeSpec(cluster, node)).lifecycle;
  const launchOf = (node: string) => adapters.system(cluster.system).launch(cluster, node);
  const nodes = cluster.nodes.map(({ id }) => id);
  async function start(node: string): Promise<void> {
    await lifecycleOf(node).start(launchOf(node), sampleContext);
    await sample.unseal?.(node);
  }
  return {
    nodes,
    effects: () => Promise.resolve(countCalls(context, Object.keys(checksByActivity))),
    bringUp: () => Promise.all(nodes.map(start)),
    async suffer(fault, preferred, later) {
      // If the node is stopped or must not be killed, the fault strikes another one.
      for (const node of new Set([preferred, ...nodes])) {
        const status = await lifecycleOf(node).status(launchOf(node), sampleContext);
        if (status.kind !== 'running') continue;
        // The run can stop the process at any time.
        const signal = (name: NodeJS.Signals) =>
          succeeds(() => Promise.resolve().then(() => process.kill(status.pid, name)));
        // A suspended node cannot be promoted between the check of its role and the kill.
        if (!(await signal('SIGSTOP'))) continue;
        if (fault.kind === 'frozen-node') later(() => signal('SIGCONT'));
        else if (await sample.mayHaveOnlyCopy?.(node)) {
          await signal('SIGCONT');
          continue;
        } else {
          await signal('SIGKILL');
          // The run may be starting the node too. `awaitServing` fails if it remains down.
          later(() => start(node).catch(console.error));
        }
        console.error(`${new Date().toISOString()} ${fault.kind} struck ${node}`);
        return;
      }
    },
  };
}
