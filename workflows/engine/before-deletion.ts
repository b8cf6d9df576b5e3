import { patched } from '@temporalio/workflow';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import type { DeletionCheck } from '../../core/run/deletion-checks.js';
import type { WriteLedger } from '../../core/run/ledger.js';
import { actOnProbeHost } from './activities.js';
import { failStep, toRunFailure } from './failure.js';
import { addEvent } from './record.js';
import { interruptible, type Run, writableCluster } from './run.js';
import { capitalized } from '../../core/format.js';
import type { FollowUp } from '../../core/ports/consumers.js';

/** Fails the step, unless an operator has skipped this check. */
function blockDeletion(
  run: Run,
  code: DeletionCheck,
  message: string,
  remedy: string,
  action = 'delete the data',
): void {
  const { state } = run;
  if (state.skippedDeletionChecks?.includes(code) !== true) {
    const override = `To ${action} regardless, run \`rollgate skip ${clusterOfRun(state)}\`.`;
    failStep(code, message, `${remedy} ${override}`);
  }
  addEvent(run, 'step', `Continuing because an operator skipped the check for ${code}: ${message}`);
}

/**
 * Fails the step unless the new version archives its WAL. Without point-in-time recovery, the old data is still needed.
 * @param action Names what the check blocks, as in "cut over".
 * @returns The tasks that remain because an operator skipped the check.
 */
export async function requireArchiving(
  run: Run,
  verify: () => Promise<readonly FollowUp[]>,
  action?: string,
): Promise<readonly FollowUp[]> {
  const tasks = await interruptible(run, verify);
  for (const { what, command } of tasks)
    blockDeletion(run, 'ARCHIVING_FAILED', what, `${capitalized(command)}. Then retry the step.`, action);
  if (tasks.length === 0)
    run.state.followUps &&= run.state.followUps.filter(({ code }) => code !== 'ARCHIVING_FAILED');
  return tasks;
}

/** Compares the probe's journal with the cluster that accepts writes. The probe may still be running. */
export const readWriteLedger = (run: Run): Promise<WriteLedger> =>
  actOnProbeHost('readWriteLedger', "Verify the probe's acknowledged writes", {
    ...run.target,
    cluster: writableCluster(run),
    place: run.state.probePlace,
  });

/**
 * Fails the step unless the cluster has every write that it acknowledged to the probe. Call it before deleting data
 * that has served clients, which may be the last copy of a lost write. A run without a probe has nothing to verify.
 * @param data Names the data in messages, as in "the old storage".
 */
export async function verifyWritesBeforeDeleting(run: Run, data: string): Promise<void> {
  if (!run.settings.probe.enabled || !patched('writes-are-verified-before-deletion')) return;
  let ledger: WriteLedger;
  try {
    ledger = await readWriteLedger(run);
  } catch (error) {
    const { message, remedy } = toRunFailure(error);
    const problem = `could not check for lost writes before deleting ${data}: ${message}`;
    blockDeletion(run, 'WRITES_UNVERIFIED', problem, remedy);
    return;
  }
  const { acknowledged, lost } = ledger;
  if (lost === 0)
    addEvent(run, 'probe', `Found all ${acknowledged} acknowledged probe writes before deleting ${data}`);
  else
    blockDeletion(
      run,
      'WRITES_LOST',
      `the cluster lost ${lost} of ${acknowledged} acknowledged probe writes, which ${data} may still contain`,
      `Application writes may also have been lost. Run \`rollgate abort ${clusterOfRun(run.state)}\`, which keeps ${data}, and search there for the keys listed under \`lostKeys\` in summary.json.`,
    );
}
