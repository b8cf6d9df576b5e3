import { CancellationScope, isCancellation } from '@temporalio/workflow';
import type { GateName, GateVerdict } from '../../core/gates/gate.js';
import { replicaGates, streamGates } from '../../core/gates/of-step.js';
import { type Direction, senderOf } from '../../core/kinds/major-upgrade/migration.js';
import { counted } from '../../core/format.js';
import type { Obstacle } from '../../core/view.js';
import { actLong, glance, watch } from '../engine/activities.js';
import { backOff, beside, ignoreCancellation } from '../engine/beside.js';
import { failStep, failureOf, now } from '../engine/failure.js';
import { waitFor } from '../engine/gates.js';
import { addEvent, recordError, recordVerdicts } from '../engine/record.js';
import { giveBackSettings } from '../engine/saga.js';
import { type MigrationRun, partsOf } from './migration-run.js';

/**
 * The preflight checks run again, and what is defined is compared: what has come up since the plan,
 * past the guard or without DDL, is neither carried nor compared by rows (R-MIG 4).
 * @throws StepFailure GATE_HELD for an obstacle; COPIES_DIFFER for a definition
 */
export async function requireNothingLeftBehind(run: MigrationRun, direction: Direction): Promise<void> {
  const { target, pair, spec } = partsOf(run);
  const found = await actLong('findObstacles', 'Repeat the preflight checks', {
    ...target,
    direction,
    migration: spec,
  });
  recordVerdicts(run, [verdictOn(found)]);
  if (found.length > 0) {
    failStep(
      'GATE_HELD',
      `the repeated preflight checks for moving writes from ${pair[senderOf(direction)].name} found ${counted(found.length, 'new blocker')}: ${listOf(found)}`,
      `${found.map((o) => o.remedy).join(' ')} Then retry to repeat the checks.`,
    );
  }
  const verdict = await actLong(
    'compareDefinitions',
    'Compare the schemas and roles of both clusters',
    target,
  );
  recordVerdicts(run, [verdict]);
  if (verdict.verdict === 'pass') return;
  failStep(
    'COPIES_DIFFER',
    `schemas or roles differ between the clusters: ${verdict.observed}`,
    'Changes to schemas, roles and passwords are not replicated. Apply the missing changes manually so that both clusters match, then retry. Alternatively, roll back and start the upgrade again.',
  );
}

/**
 * Wait, and show in the status meanwhile what a cut-back could not carry. This does not block a cut-back: the operator
 * decides.
 */
export const whileLooking = <T>(run: MigrationRun, wait: () => Promise<T>): Promise<T> =>
  beside(() => Promise.all([lookForObstacles(run), watchServers(run), keepCommitting(run)]), wait);

/** Wait, and see to it that commits on B do not wait for A for ever. */
export const whileCommitsPass = <T>(run: MigrationRun, wait: () => Promise<T>): Promise<T> =>
  beside(() => keepCommitting(run), wait);

/** B confirms a write when A has it. */
const waitsForSource = (run: MigrationRun): boolean => run.state.borrowed.some((b) => b.kind === 'setting');

/**
 * Let B commit alone once A keeps it waiting: one change that A cannot take would stop every write on B.
 * Failures are told and tried again until this is cancelled, because nobody else ends that wait.
 */
async function keepCommitting(run: MigrationRun): Promise<void> {
  const { spec, pair, target } = partsOf(run);
  const began = Date.parse(now());
  let reason: string | undefined;
  try {
    while (waitsForSource(run)) {
      try {
        reason ??= await watch('awaitStall', `Monitor ${pair.destination.name} for blocked commits`, {
          ...target,
          direction: 'back',
          forMs: spec.observe.maxCommitWait,
        });
        await confirmAlone(run, reason);
      } catch (error) {
        if (isCancellation(error)) throw error;
        const { name } = pair.destination;
        recordError(run, `Could not enforce observe.maxCommitWait, so commits on ${name} may block`, error);
        await backOff(began, leastWatchPauseMs);
      }
    }
  } catch (error) {
    ignoreCancellation(error);
  }
}

/** A commit on B has waited too long: B confirms without A. */
async function confirmAlone(run: MigrationRun, reason: string): Promise<void> {
  const { spec, state, pair } = partsOf(run);
  await CancellationScope.nonCancellable(() => giveBackSettings(run));
  state.asynchronousSince = now();
  addEvent(
    run,
    'failure',
    `Switched reverse replication to asynchronous mode, because commits on ${pair.destination.name} waited ${spec.observe.maxCommitWait} ms for ${pair.source.name} (${reason}). A lossless rollback now requires ${pair.source.name} to catch up first`,
  );
}

const leastPauseMs = 5 * 60_000;

function lookForObstacles(run: MigrationRun): Promise<void> {
  const { target, spec } = partsOf(run);
  return againAndAgain(run, leastPauseMs, ['no-obstacles', 'definitions-equal'], async () => {
    const found = await glance('findObstacles', 'Check for changes that a rollback would not replicate', {
      ...target,
      direction: 'back',
      migration: spec,
    });
    return [
      verdictOn(found),
      await glance('compareDefinitions', 'Compare the schemas and roles of both clusters', target),
    ];
  });
}

const listOf = (found: readonly Obstacle[]): string =>
  found.map(({ code, message }) => `${code}: ${message}`).join('; ');

const verdictOn = (found: readonly Obstacle[]): GateVerdict => ({
  name: 'no-obstacles',
  verdict: found.length === 0 ? 'pass' : 'hold',
  observed: found.length === 0 ? 'no blockers found' : listOf(found),
  at: now(),
  required: 'no failed preflight checks',
});

/**
 * Look again and again until it is cancelled, and show what was seen. The gates of a look that fails are
 * `unknown`: what was seen before does not stand for them.
 */
async function againAndAgain(
  run: MigrationRun,
  leastPauseMs: number,
  gates: readonly GateName[],
  look: () => Promise<readonly GateVerdict[]>,
): Promise<void> {
  const began = Date.parse(now());
  try {
    for (;;) {
      recordVerdicts(run, await seen(gates, look));
      await backOff(began, leastPauseMs);
    }
  } catch (error) {
    ignoreCancellation(error);
  }
}

async function seen(
  gates: readonly GateName[],
  look: () => Promise<readonly GateVerdict[]>,
): Promise<readonly GateVerdict[]> {
  try {
    return await look();
  } catch (error) {
    if (isCancellation(error)) throw error;
    const { message } = failureOf(error);
    return gates.map((name) => ({
      name,
      verdict: 'unknown' as const,
      observed: message,
      at: now(),
      required: 'a response from both clusters',
    }));
  }
}

const leastWatchPauseMs = 10_000;

/**
 * While B is observed, show in the status whether its replicas follow, and whether A is kept current. It ends
 * nothing, and goes on until it is cancelled.
 */
function watchServers(run: MigrationRun): Promise<void> {
  const { spec, pair } = partsOf(run);
  const gates = [...replicaGates(spec), ...streamGates('back', spec)];
  const names = gates.map((g) => g.gate);
  return againAndAgain(run, leastWatchPauseMs, names, async () => {
    const input = waitFor(run, { gates, timeoutMs: 0, on: { cluster: pair.destination, pair } });
    return (await glance('awaitGates', 'Check the target replicas and reverse replication lag', input))
      .verdicts;
  });
}
