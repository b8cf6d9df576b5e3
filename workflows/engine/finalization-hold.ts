import { patched } from '@temporalio/workflow';
import { writeTotals } from '../../core/run/ledger.js';
import { pausesOf } from '../../core/run/pauses.js';
import { finalizationOwner, isApprovedByTrain } from '../../core/train/finalization.js';
import { setPauses } from './apply-control.js';
import { attempt, type StepResult } from './attempt.js';
import { now } from './failure.js';
import { trainToAwait } from './pause-rules.js';
import { requireWriteLedger } from './proof.js';
import type { Run } from './run.js';

/**
 * Makes the run of a release train wait for its wave's checks. Returns `undefined` if the caller can attempt `step`,
 * which must require approval in the plan. If an operator lifts the pause instead of the train, that approval is
 * still required, so `rollgate resume` alone never deletes data.
 */
export function holdFinalization(run: Run, step: string): Promise<StepResult> | undefined {
  const { state } = run;
  const train = trainToAwait(run);
  if (train !== undefined && patched('trains-hold-finalization'))
    return attempt(
      run,
      { id: 'report-to-train', type: 'background', title: "Report the probe's results to the release train" },
      () => pause(run, train),
    );
  const isReleased = state.decisions.some(
    ({ action, accepted, by }) => action === 'resume' && accepted && by === state.finalizationHold?.owner,
  );
  if (isReleased && !state.approved.includes(step) && isApprovedByTrain(state.spec, step))
    state.approved.push(step);
  return undefined;
}

async function pause(run: Run, train: string): Promise<void> {
  const { state, settings } = run;
  const ledger = settings.probe.enabled
    ? await requireWriteLedger(run, "the wave's checks", 'continue')
    : undefined;
  // A skip of this step does not permit deleting the old data.
  state.skippedDeletionChecks &&= state.skippedDeletionChecks.filter((code) => code !== 'WRITES_UNVERIFIED');
  const owner = finalizationOwner(train);
  state.finalizationHold = { owner, writes: ledger && writeTotals(ledger) };
  const reason = 'the old data is kept until its checks pass';
  setPauses(state, [...pausesOf(state), { owner, by: owner, reason, at: now() }]);
}
