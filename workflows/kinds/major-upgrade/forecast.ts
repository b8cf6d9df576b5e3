import { condition, isCancellation, patched } from '@temporalio/workflow';
import { forecastText, type ReplicationForecast } from '../../../core/kinds/major-upgrade/forecast.js';
import type { MigrationPhase } from '../../../core/kinds/major-upgrade/state.js';
import { valueOf } from '../../../core/view.js';
import { now, toRunFailure } from '../../engine/failure.js';
import { backOff, ignoreCancellation, withMonitor } from '../../engine/monitor.js';
import { publish } from '../../engine/publish.js';
import { addEvent } from '../../engine/record.js';
import { watcherOf } from '../../engine/watch.js';
import { type MigrationRun, migrationParts } from './migration-run.js';

/*
 * From the initial copy until the cutover, a monitor predicts whether replication will keep up with the
 * source. It runs alongside all steps, even while the run is paused or blocked, because the source keeps
 * retaining WAL. The status shows the latest forecast, and the timeline each change of its kind.
 */

type Period = 'copy' | 'replication';

const periods: Partial<Record<MigrationPhase, Period>> = {
  bootstrapping: 'copy',
  'validating-export': 'copy',
  'dual-writing': 'replication',
  'validating-cutover': 'replication',
  'awaiting-approval': 'replication',
};

/** A plan has no estimate if its system cannot measure WAL. */
const periodOf = ({ state }: MigrationRun): Period | undefined =>
  state.plan?.estimate && state.direction === 'forward' ? periods[state.migration.phase] : undefined;

export async function whileForecasting<T>(run: MigrationRun, body: () => Promise<T>): Promise<T> {
  const result = await withMonitor(() => keepForecasting(run).catch(ignoreCancellation), body);
  // Continue-as-new throws, so it keeps the forecast.
  delete run.state.migration.forecast;
  return result;
}

/** Restarts the watch in each period, so that the start of replication is reported promptly. */
async function keepForecasting(run: MigrationRun): Promise<never> {
  const { state } = migrationParts(run);
  for (;;) {
    const period = periodOf(run);
    const changed = (): Promise<void> => condition(() => periodOf(run) !== period);
    if (period !== undefined && patched('replication-is-forecast'))
      await withMonitor(() => recordForecasts(run, period).catch(ignoreCancellation), changed);
    else await changed();
    delete state.forecast;
  }
}

/** Reports become rarer as the period lasts, which bounds the history even if the forecast keeps changing. */
async function recordForecasts(run: MigrationRun, period: Period): Promise<never> {
  const { spec, state, pairInput } = migrationParts(run);
  const start = state.phases.findLast(
    ({ phase }, i) => periods[phase] === period && periods[state.phases[i - 1]?.phase ?? phase] !== period,
  );
  const startedAt = Date.parse(start?.at ?? now());
  for (;;) {
    const elapsedMs = Date.now() - startedAt;
    try {
      const forecast = await watcherOf(run)('watchReplication', 'Measure the WAL rate and the apply rate', {
        ...pairInput,
        known: state.forecast?.kind,
        waitMs: Math.min(15 * 60_000, elapsedMs / 50),
        timeoutMs: Math.max(15_000, elapsedMs / 10),
        limits: {
          maxLag: spec.maxLag,
          untilReplicationMs: period === 'copy' ? untilReplicationMs(run, elapsedMs) : undefined,
        },
      });
      if (forecast === null) await condition(() => false);
      else recordForecast(run, forecast);
    } catch (error) {
      if (isCancellation(error)) throw error;
      recordForecast(run, { kind: 'unknown', reason: toRunFailure(error).message });
      await backOff(startedAt, 60_000);
    }
  }
}

/** The progress of a running copy or validation corrects a plan that was too optimistic. */
function untilReplicationMs({ state }: MigrationRun, elapsedMs: number): number {
  const planned = state.plan?.estimate && valueOf(state.plan.estimate);
  return Math.max((planned?.retentionMs ?? 0) - elapsedMs, state.dataProgress?.[0]?.remainingMs ?? 0);
}

function recordForecast(run: MigrationRun, forecast: ReplicationForecast): void {
  const { spec, state } = migrationParts(run);
  const isNew = forecast.kind !== state.forecast?.kind;
  state.forecast = { ...forecast, at: now() };
  if (isNew) addEvent(run, 'migration', forecastText(forecast, spec.timeouts.gate));
  else publish(run.state);
}
