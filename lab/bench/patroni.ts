import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { NodeId, RunState } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';
import { PostgresSettings } from '../../systems/postgres/settings.js';
import { machineAddress, onMachine } from '../machines/machine.js';
import { machineOf, packageOf } from '../machines/postgres-cluster.js';
import { type ClientReport, countErrors, describeClientReport, startClients } from '../patroni/clients.js';
import { createPatroniCluster, type PatroniCluster, untilPatroniHealthy } from '../patroni/cluster.js';
import { routerMachine } from '../patroni/routers.js';
import { runOn, type Sample, type ScenarioSteps, type ScenarioSetup } from '../scenario/run.js';
import { type Bar, drawBars } from './bars.js';
import { median, formatDurations } from './figures.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 3);
/** Selects procedures by name. */
const only = new RegExp(process.env['ROLLGATE_BENCH_ONLY'] ?? '');
/** An optional output path for an SVG chart. */
const chartPath = process.env['ROLLGATE_BENCH_PICTURE'];

/**
 * Compares switchover and upgrade procedures under Patroni by the waits and errors of eight writers and eight
 * readers that connect through PgBouncer and HAProxy.
 */
export const benchPatroni = (): Promise<void> => withTemporal(compare);

/** Runs one rolling upgrade under the same client load. */
export const upgradeUnderPatroni = (): Promise<RunState> =>
  withCluster(async (sample) => {
    const { result, account: report } = await underClients(upgradeByRollgate, sample);
    console.log(`the clients: ${describeClientReport(report)}`);
    return result;
  });

type Procedure<T = unknown> = (sample: PatroniCluster) => Promise<T>;

/** Switchover procedures with and without rollgate. They run consecutively on one cluster. */
const switchovers: Readonly<Record<string, Procedure>> = {
  "Patroni's switchover": switchOver,
  "Patroni's switchover, PgBouncer paused": pausedSwitchover,
  "rollgate's switchover": switchOverByRollgate,
  'the same with quickack': withQuickAcknowledgements,
};

/** Each upgrade needs a new cluster and takes three times as long, so it runs a third as often. */
const upgrades: Readonly<Record<string, Procedure>> = {
  'upgrade by apt and patronictl': upgradeManually,
  'upgrade by rollgate': upgradeByRollgate,
};

async function compare(): Promise<void> {
  const results = new Map<string, ClientReport[]>();
  const watch = async (name: string, procedure: Procedure, sample: PatroniCluster): Promise<void> => {
    const { account: report } = await underClients(procedure, sample);
    const reports = [...(results.get(name) ?? []), report];
    results.set(name, reports);
    console.error(`${reports.length}, ${name}: ${describeClientReport(report)}`);
  };
  const chosen = (procedures: Readonly<Record<string, Procedure>>) =>
    Object.entries(procedures).filter(([name]) => only.test(name));
  if (chosen(switchovers).length > 0) {
    await withCluster(async (sample) => {
      for (let round = 1; round <= rounds; round++) {
        for (const [name, procedure] of chosen(switchovers)) await watch(name, procedure, sample);
      }
    });
  }
  for (let round = 1; round <= Math.ceil(rounds / 3); round++) {
    for (const [name, procedure] of chosen(upgrades))
      await withCluster((sample) => watch(name, procedure, sample));
  }
  const bars: Bar[] = [];
  for (const [name, reports] of results) {
    const waits = reports.map((a) => Math.max(a.longestWriteMs, a.longestReadMs));
    const errors = reports.map(countErrors);
    bars.push({ label: name, waitMs: median(waits), errors: Math.round(median(errors)) });
    const lost = reports.reduce((sum, a) => sum + a.lost, 0);
    console.log(
      `${name.padEnd(38)} longest wait ${formatDurations(waits)}   errors p50 ${median(errors)}, max ${Math.max(...errors)}   lost ${lost}`,
    );
  }
  if (chartPath !== undefined) {
    writeFileSync(chartPath, drawBars('PostgreSQL with Patroni: longest client wait', bars));
  }
}

async function withCluster<T>(use: Procedure<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const sample = await createPatroniCluster({ name: 'bench', directory });
  try {
    return await use(sample);
  } finally {
    await sample.destroy();
    rmSync(directory, { recursive: true });
  }
}

async function underClients<T>(
  procedure: Procedure<T>,
  sample: PatroniCluster,
): Promise<{ result: T; account: ClientReport }> {
  await routeThroughHaproxy();
  const clients = await startClients();
  try {
    await delay(2000);
    const result = await procedure(sample);
    await untilPatroniHealthy(sample);
    await onMachine(routerMachine, waitForHaproxy);
    await delay(2000);
    const report = await clients.finish();
    for (const [error, times] of Object.entries(report.errors))
      console.error(`  ${times.length} × ${error}, first at ${times[0] ?? ''}`);
    return { result, account: report };
  } finally {
    await clients.leave();
  }
}

const toPgBouncer = (command: string): string =>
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

const patronictl = (args: string): Promise<string> =>
  onMachine(1, `patronictl -c /etc/patroni/config.yml ${args} --force`);

const findByRole = async (sample: PatroniCluster, role: string): Promise<NodeId> => {
  const member = (await sample.members()).find((m) => m.role === role);
  if (!member) throw new Error(`no node is the ${role}`);
  return member.name;
};

/** Switches over to the synchronous standby with patronictl. */
async function switchOver(sample: PatroniCluster): Promise<void> {
  await patronictl(`switchover --candidate ${await findByRole(sample, 'sync_standby')}`);
}

/**
 * Pauses PgBouncer during the switchover, then points it directly at the new primary, because HAProxy's
 * checks take seconds. To make this baseline as fast as possible, no process is started between the pause and
 * the switchover, and clients resume as soon as the new primary accepts writes.
 */
async function pausedSwitchover(sample: PatroniCluster): Promise<void> {
  const [leader, candidate] = [await findByRole(sample, 'leader'), await findByRole(sample, 'sync_standby')];
  const host = machineAddress(machineOf(candidate));
  await onMachine(routerMachine, toPgBouncer('PAUSE app'));
  await Promise.all([
    fetch(`http://${machineAddress(machineOf(leader))}:8008/switchover`, {
      method: 'POST',
      body: JSON.stringify({ leader, candidate }),
    }),
    onMachine(
      routerMachine,
      `sed -i 's/^app = .*/app = host=${host} port=5432 dbname=app/' /etc/pgbouncer/databases.ini
      until [ "$(psql -h ${host} -U app -Atc 'SELECT pg_is_in_recovery()' app)" = f ]; do sleep 0.02; done
      ${toPgBouncer('RELOAD')}
      ${toPgBouncer('RESUME app')}`,
    ),
  ]);
}

/** Upgrades the replicas first. Restarts use patronictl, because apt does not restart Patroni's servers. */
async function upgradeManually(sample: PatroniCluster): Promise<void> {
  const install = (id: NodeId): Promise<string> =>
    onMachine(machineOf(id), `apt-get install -y postgresql-17=${packageOf('17.10')} >/dev/null 2>&1`);
  const upgradeNode = async (id: NodeId): Promise<void> => {
    await install(id);
    await patronictl(`restart ${sample.cluster.name} ${id}`);
    await untilPatroniHealthy(sample);
  };
  const members = await sample.members();
  for (const role of ['replica', 'sync_standby']) {
    for (const { name } of members.filter((m) => m.role === role)) await upgradeNode(name);
  }
  const primary = await findByRole(sample, 'leader');
  await switchOver(sample);
  await untilPatroniHealthy(sample);
  await upgradeNode(primary);
}

function upgradeByRollgate(sample: PatroniCluster): Promise<RunState> {
  return runRollgate(sample, {
    start: (client, cluster) =>
      client.start({
        cluster,
        upgrade: RollingUpgradeSpec.parse({
          name: 'bench',
          cluster: cluster.name,
          to: '17.10',
          soak: '0ms',
        }),
      }),
  });
}

/**
 * Triggers a switchover by draining the primary. The rest of the drain is short, because the node is idle.
 */
async function switchOverByRollgate(sample: PatroniCluster): Promise<void> {
  const node = await findByRole(sample, 'leader');
  await runRollgate(sample, {
    start: (client, cluster) => client.drain({ cluster, node }),
    during: async ({ client, cluster }) => {
      await client.rejoin(cluster.name, node);
    },
  });
}

function withQuickAcknowledgements(sample: PatroniCluster): Promise<void> {
  const { settings } = sample.cluster;
  const patroni = { ...PostgresSettings.parse(settings).patroni, quickAcknowledgements: true };
  return switchOverByRollgate({
    ...sample,
    cluster: { ...sample.cluster, settings: { ...settings, patroni } },
  });
}

function runRollgate(
  sample: PatroniCluster,
  { start, during }: Pick<ScenarioSetup<Sample>, 'start'> & Pick<ScenarioSteps<Sample>, 'during'>,
): Promise<RunState> {
  // Do not let the scenario destroy the cluster, which the clients still use.
  const make = (): Promise<Sample> => Promise.resolve({ ...sample, destroy: () => Promise.resolve() });
  return runOn({ make, start }, { ...withoutFaults, ...(during && { during }) }).then(requireCompleted);
}
