import { CancellationScope, isCancellation } from '@temporalio/workflow';
import type { GateName, GateVerdict } from '../../../core/gates/gate.js';
import { replicaGates, streamGates } from '../../../core/gates/step-gates.js';
import { type Direction, senderOf } from '../../../core/kinds/major-upgrade/migration.js';
import { counted } from '../../../core/format.js';
import type { Obstacle } from '../../../core/view.js';
import { actLong, actReadOnly } from '../../engine/activities.js';
import { backOff, withMonitor, ignoreCancellation } from '../../engine/monitor.js';
import { failStep, toRunFailure, now } from '../../engine/failure.js';
import { buildGateInput } from '../../engine/gates.js';
import { addEvent, recordError, recordVerdicts } from '../../engine/record.js';
import { restoreSettings } from '../../engine/saga.js';
import { type MigrationRun, migrationParts, toSource } from './migration-run.js';
import { watcherOf } from '../../engine/watch.js';

/*
 * Checks and monitors for both clusters of a major upgrade. They detect changes that logical replication does
 * not cover, and keep synchronous reverse replication from blocking commits on the target after the cutover.
 */

const retryMs = 10_000;

const compareSchemasSummary = 'Compare the schemas and roles of both clusters';

/**
 * Repeats the preflight checks and compares schemas and roles. Changes that bypassed the DDL block or needed
 * no DDL are neither replicated nor found by comparing rows. See R-MIG 4 in test/RULES.md.
 * @throws StepFailure GATE_HELD for a blocker, or COPIES_DIFFER for a schema or role difference.
 */
export async function requireFullyReplicable(run: MigrationRun, direction: Direction): Promise<void> {
  const { pairInput, pair, spec } = migrationParts(run);
  const blockers = await actLong('findObstacles', 'Repeat the preflight checks', {
    ...pairInput,
    direction,
    migration: spec,
  });
  recordVerdicts(run, [blockerVerdict(blockers)]);
  if (blockers.length > 0) {
    failStep(
      'GATE_HELD',
      `the repeated preflight checks for moving writes from ${pair[senderOf(direction)].name} found ${counted(blockers.length, 'new blocker')}: ${formatBlockers(blockers)}`,
      `${blockers.map((o) => o.remedy).join(' ')} Then retry to repeat the checks.`,
    );
  }
  const verdict = await actLong('compareDefinitions', compareSchemasSummary, pairInput);
  recordVerdicts(run, [verdict]);
  if (verdict.verdict === 'pass') return;
  failStep(
    'COPIES_DIFFER',
    `schemas or roles differ between the clusters: ${verdict.observed}`,
    'Only changes to partitions, privileges and roles are replicated. Apply the missing changes manually so that both clusters match, then retry. Alternatively, roll back and start the upgrade again.',
  );
}

/**
 * Runs all post-cutover monitors during `wait`. Their findings appear in the status but do not block a
 * rollback.
 */
export const withClusterMonitors = <T>(run: MigrationRun, wait: () => Promise<T>): Promise<T> =>
  withMonitor(() => Promise.all([watchBlockers(run), watchServers(run), watchCommits(run)]), wait);

/** Enforces `observe.maxCommitWait` on the target during `wait`. */
export const withCommitMonitor = <T>(run: MigrationRun, wait: () => Promise<T>): Promise<T> =>
  withMonitor(() => watchCommits(run), wait);

/**
 * Returns whether reverse replication is synchronous, which is the only setting that a major upgrade
 * overrides.
 */
const waitsForSource = (run: MigrationRun): boolean => run.state.borrowed.some((b) => b.kind === 'setting');

/**
 * Switches to asynchronous replication when commits wait too long. Otherwise, one change that the source
 * cannot apply would block all writes on the target. Errors are recorded and retried, because nothing else
 * would unblock the commits.
 */
async function watchCommits(run: MigrationRun): Promise<void> {
  const { spec, pair, pairInput } = migrationParts(run);
  const startedAt = Date.parse(now());
  let reason: string | undefined;
  try {
    while (waitsForSource(run)) {
      try {
        // After a stall was detected, a retry repeats only the change to asynchronous replication.
        reason ??= await watcherOf(run)(
          'awaitStall',
          `Monitor ${pair.destination.name} for blocked commits`,
          {
            ...pairInput,
            direction: toSource,
            forMs: spec.observe.maxCommitWait,
          },
        );
        await switchToAsynchronous(run, reason);
      } catch (error) {
        if (isCancellation(error)) throw error;
        const { name } = pair.destination;
        recordError(run, `Could not enforce observe.maxCommitWait, so commits on ${name} may block`, error);
        await backOff(startedAt, retryMs);
      }
    }
  } catch (error) {
    ignoreCancellation(error);
  }
}

async function switchToAsynchronous(run: MigrationRun, reason: string): Promise<void> {
  const { spec, state, pair } = migrationParts(run);
  await CancellationScope.nonCancellable(() => restoreSettings(run));
  state.asynchronousSince = now();
  addEvent(
    run,
    'failure',
    `Switched reverse replication to asynchronous mode, because commits on ${pair.destination.name} waited ${spec.observe.maxCommitWait} ms for ${pair.source.name} (${reason}). A lossless rollback now requires ${pair.source.name} to catch up first`,
  );
}

const blockerPollMs = 5 * 60_000;

function watchBlockers(run: MigrationRun): Promise<void> {
  const { pairInput, spec } = migrationParts(run);
  return pollVerdicts(run, blockerPollMs, ['no-obstacles', 'definitions-equal'], async () => {
    const summary = 'Check for changes that a rollback would not replicate';
    const blockers = await actReadOnly('findObstacles', summary, {
      ...pairInput,
      direction: toSource,
      migration: spec,
    });
    return [
      blockerVerdict(blockers),
      await actReadOnly('compareDefinitions', compareSchemasSummary, pairInput),
    ];
  });
}

const formatBlockers = (blockers: readonly Obstacle[]): string =>
  blockers.map(({ code, message }) => `${code}: ${message}`).join('; ');

const blockerVerdict = (blockers: readonly Obstacle[]): GateVerdict => ({
  name: 'no-obstacles',
  verdict: blockers.length === 0 ? 'pass' : 'hold',
  observed: blockers.length === 0 ? 'no blockers found' : formatBlockers(blockers),
  at: now(),
  required: 'no failed preflight checks',
});

/** If a check fails, its gates become `unknown` instead of keeping stale verdicts. */
async function pollVerdicts(
  run: MigrationRun,
  minDelayMs: number,
  gates: readonly GateName[],
  check: () => Promise<readonly GateVerdict[]>,
): Promise<void> {
  const startedAt = Date.parse(now());
  try {
    for (;;) {
      recordVerdicts(run, await checkOrUnknown(gates, check));
      await backOff(startedAt, minDelayMs);
    }
  } catch (error) {
    ignoreCancellation(error);
  }
}

async function checkOrUnknown(
  gates: readonly GateName[],
  check: () => Promise<readonly GateVerdict[]>,
): Promise<readonly GateVerdict[]> {
  try {
    return await check();
  } catch (error) {
    if (isCancellation(error)) throw error;
    const { message } = toRunFailure(error);
    return gates.map((name) => ({
      name,
      verdict: 'unknown' as const,
      observed: message,
      at: now(),
      required: 'a response from both clusters',
    }));
  }
}

/** Each poll costs two Temporal actions: an activity and a timer. */
const serverPollMs = 3 * 60_000;

function watchServers(run: MigrationRun): Promise<void> {
  const { spec, pair } = migrationParts(run);
  const gates = [...replicaGates(spec), ...streamGates(toSource, spec)];
  const names = gates.map((g) => g.gate);
  return pollVerdicts(run, serverPollMs, names, async () => {
    const input = buildGateInput(run, { gates, timeoutMs: 0, on: { cluster: pair.destination, pair } });
    return (await actReadOnly('awaitGates', 'Check the target replicas and reverse replication lag', input))
      .verdicts;
  });
}
