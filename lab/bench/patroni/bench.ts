import { writeFileSync } from 'node:fs';
import type { RunState } from '../../../core/index.js';
import { PostgresSettings } from '../../../adapters/systems/postgres/settings.js';
import type { PlannedFault } from '../../faults.js';
import { type ClientReport, countErrors, describeClientReport } from '../../patroni/clients.js';
import type { PatroniCluster } from '../../patroni/cluster.js';
import { type Bar, drawBars } from '../bars.js';
import { median, formatDurations } from '../figures.js';
import { withDistantTemporal } from '../latency.js';
import { withTemporal } from '../stage.js';
import { pausedSwitchover, switchOver, upgradeManually } from './baselines.js';
import {
  findByRole,
  type Procedure,
  switchOverByRollgate,
  switchOverFromAfar,
  underClients,
  upgradeByRollgate,
  withCluster,
} from './stage.js';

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

/** Runs one switchover under the same client load, with `roundTripMs` between the worker and the hosts. */
export const switchOverUnderPatroni = (roundTripMs?: number): Promise<RunState> =>
  withCluster(async (sample) => {
    const procedure = (): Promise<RunState> =>
      roundTripMs === undefined ? switchOverByRollgate(sample) : switchOverFromAfar(sample, roundTripMs);
    const { result, report } = await underClients(procedure, sample);
    console.log(`the clients: ${describeClientReport(report)}`);
    return result;
  });

/**
 * Switchover procedures with and without rollgate. They run consecutively on one cluster. If a name starts with
 * `HAProxy`, the clients bypass PgBouncer.
 */
const switchovers: Readonly<Record<string, Procedure>> = {
  "Patroni's switchover": switchOver,
  "Patroni's switchover, PgBouncer paused": pausedSwitchover,
  "rollgate's switchover": (sample) => switchOverByRollgate(sample),
  'the same with quickack': withQuickAcknowledgements,
  'Temporal 50 ms away': (sample) =>
    withDistantTemporal(50, (address) =>
      switchOverByRollgate(sample, { env: { TEMPORAL_ADDRESS: address } }),
    ),
  'hosts 10 ms away': (sample) => switchOverFromAfar(sample, 10),
  'worker killed after the pause': killedAt({ afterScript: 'start_pausing' }),
  'worker killed after the fence': killedAt({ step: 'promote' }),
  'worker killed after the promotion': killedAt({ afterScript: 'health up' }),
  "HAProxy alone, Patroni's switchover": switchOver,
  "HAProxy alone, rollgate's switchover": ({ cluster, ...sample }) =>
    switchOverByRollgate({ ...sample, cluster: { ...cluster, routing: [cluster.routing].flat().slice(-1) } }),
};

/** Each upgrade needs a new cluster and takes three times as long, so it runs a third as often. */
const upgrades: Readonly<Record<string, Procedure>> = {
  'upgrade by apt and patronictl': upgradeManually,
  'upgrade by rollgate': upgradeByRollgate,
};

async function compare(): Promise<void> {
  const results = new Map<string, ClientReport[]>();
  const watch = async (name: string, procedure: Procedure, sample: PatroniCluster): Promise<void> => {
    const { report } = await underClients(procedure, sample, { bypassesPooler: name.startsWith('HAProxy') });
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

/** Kills one of two workers. Its restart is delayed, because it would take one of the two cores from the takeover. */
function killedAt(point: Pick<PlannedFault, 'step' | 'afterScript'>): Procedure {
  return async (sample) => {
    const node = await findByRole(sample, 'leader');
    const fault = { activity: 'settlePrimary', at: 'during', nth: 1, node, ...point } as const;
    await switchOverByRollgate(sample, { faults: [fault], workers: 2, restartAfterMs: 5000 });
  };
}

function withQuickAcknowledgements(sample: PatroniCluster): Promise<RunState> {
  const { settings } = sample.cluster;
  const patroni = { ...PostgresSettings.parse(settings).patroni, quickAcknowledgements: true };
  return switchOverByRollgate({
    ...sample,
    cluster: { ...sample.cluster, settings: { ...settings, patroni } },
  });
}
