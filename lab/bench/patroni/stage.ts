import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ClusterSpec, type NodeId, type RunState } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { onMachine, sshConfig } from '../../machines/machine.js';
import { type ClientReport, type LoadOptions, startClients } from '../../patroni/clients.js';
import { createPatroniCluster, type PatroniCluster, untilPatroniHealthy } from '../../patroni/cluster.js';
import { routerMachine } from '../../patroni/routers.js';
import { runOn, type Sample, type ScenarioSetup, type ScenarioSteps } from '../../scenario/run.js';
import { withDistantMachines } from '../latency.js';
import { requireCompleted, withoutFaults } from '../stage.js';

/* The cluster, the clients and the rollgate runs that the Patroni benchmarks share. */

export type Procedure<T = unknown> = (sample: PatroniCluster) => Promise<T>;

export async function withCluster<T>(use: Procedure<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const sample = await createPatroniCluster({ name: 'bench', directory });
  try {
    return await use(sample);
  } finally {
    await sample.destroy();
    rmSync(directory, { recursive: true });
  }
}

/** Switches over with a round trip between the worker and the hosts. */
export function switchOverFromAfar(sample: PatroniCluster, roundTripMs: number): Promise<RunState> {
  // The shared SSH connections are already open, and so would not be delayed.
  const config = join(sample.directory, 'ssh_config');
  writeFileSync(config, readFileSync(sshConfig(), 'utf8').replace('/ssh-%C', '/distant-%C'));
  const cluster = ClusterSpec.parse(
    JSON.parse(JSON.stringify(sample.cluster).replaceAll(sshConfig(), config)),
  );
  return withDistantMachines(roundTripMs, () => switchOverByRollgate({ ...sample, cluster }));
}

export async function underClients<T>(
  procedure: Procedure<T>,
  sample: PatroniCluster,
  load?: Partial<LoadOptions>,
): Promise<{ result: T; report: ClientReport }> {
  await routeThroughHaproxy();
  const clients = await startClients(load);
  try {
    await delay(2000);
    const result = await procedure(sample);
    await untilPatroniHealthy(sample);
    await onMachine(routerMachine, waitForHaproxy);
    await delay(2000);
    const report = await clients.finish();
    for (const [error, times] of Object.entries(report.errors))
      console.error(`  ${times.length} × ${error}, first at ${times[0] ?? ''}`);
    return { result, report };
  } finally {
    await clients.leave();
  }
}

export const toPgBouncer = (command: string): string =>
  `for i in 1 2; do psql -qh /run/pgbouncer-$i -p 6432 -U postgres pgbouncer -c '${command}' & done; wait`;

/** This script waits until HAProxy's health checks have detected all roles and closed outdated sessions. */
const waitForHaproxy = `
up() { echo 'show stat' | socat - /run/haproxy/admin.sock | grep "^$1,n" | cut -d, -f18 | sort | xargs; }
until [ "$(up primary)" = 'DOWN DOWN UP' ] && [ "$(up replicas)" = 'DOWN UP UP' ]; do sleep 0.2; done`;

/** Points PgBouncer at HAProxy again, because some procedures point it directly at the primary. */
async function routeThroughHaproxy(): Promise<void> {
  await onMachine(
    routerMachine,
    `${waitForHaproxy}
     if grep -q '^app = .*port=5000' /etc/pgbouncer/databases.ini; then exit; fi
     sed -i 's/^app = .*/app = host=127.0.0.1 port=5000 dbname=app/' /etc/pgbouncer/databases.ini
     ${toPgBouncer('RELOAD')}`,
  );
}

export const findByRole = async (sample: PatroniCluster, role: string): Promise<NodeId> => {
  const member = (await sample.members()).find((m) => m.role === role);
  if (!member) throw new Error(`no node is the ${role}`);
  return member.name;
};

export const upgradeByRollgate = (sample: PatroniCluster): Promise<RunState> =>
  runRollgate(sample, (client, cluster) =>
    client.start({
      cluster,
      upgrade: RollingUpgradeSpec.parse({ name: 'bench', cluster: cluster.name, to: '17.10', soak: '0ms' }),
    }),
  );

/** Triggers a switchover by draining the primary. The rest of the drain is short, because the node is idle. */
export async function switchOverByRollgate(
  sample: PatroniCluster,
  steps: ScenarioSteps<Sample> = {},
): Promise<RunState> {
  const node = await findByRole(sample, 'leader');
  return runRollgate(sample, (client, cluster) => client.drain({ cluster, node }), {
    ...steps,
    during: async ({ client, cluster }) => {
      await client.rejoin(cluster.name, node);
    },
  });
}

export async function runRollgate(
  sample: PatroniCluster,
  start: ScenarioSetup<Sample>['start'],
  steps: ScenarioSteps<Sample> = {},
): Promise<RunState> {
  // Do not let the scenario destroy the cluster, which the clients still use.
  const make = (): Promise<Sample> => Promise.resolve({ ...sample, destroy: () => Promise.resolve() });
  const result = await runOn({ make, start, env: steps.faults ? {} : withoutFaults.env }, steps);
  if (result.fired.length < (steps.faults?.length ?? 0)) throw new Error('the worker was not killed');
  return requireCompleted(result);
}
