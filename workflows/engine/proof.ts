import { patched } from '@temporalio/workflow';
import { clusterOfRun } from '../../core/pipeline/chapter.js';
import type { DeletionCheck } from '../../core/run/deletion-checks.js';
import type { WriteLedger } from '../../core/run/ledger.js';
import { act, actOnProbeHost } from './activities.js';
import { failStep, Interrupted, toRunFailure } from './failure.js';
import { addEvent } from './record.js';
import { checkInterrupt, interruptible, type Run, writableCluster } from './run.js';
import { capitalized, listed } from '../../core/format.js';
import type { FollowUp } from '../../core/ports/consumers.js';
import { addFollowUps, addUnverified } from './follow-ups.js';
import { isInLedger } from './saga.js';
import { hasEffect } from '../../core/plan/step-types.js';
import { archivingCheck } from '../../core/safety/rules.js';
import type { MajorTarget } from '../../core/run/backup-activities.js';
import { ensureBackup, hasBackupTool } from './backups.js';

/* Enforces the rules that what worked before works afterward, and that nothing irreversible happens without proof. */

function failUnlessSkipped(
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
  addUnverified(run, [`an operator skipped the check for ${code}: ${message}`]);
}

/**
 * Fails the step unless the new version archives its WAL. Without point-in-time recovery, the old data is still needed.
 * @param action Names what the check blocks, as in "cut over".
 * @returns The tasks that remain because an operator skipped the check.
 */
export async function requireArchiving(
  run: Run,
  verify: () => Promise<readonly FollowUp[] | undefined>,
  action?: string,
): Promise<readonly FollowUp[]> {
  const tasks = await interruptible(run, verify);
  if (!tasks) {
    addUnverified(run, ['archiving on the new version: the plugin does not implement `verifyArchiving`']);
    return [];
  }
  for (const { what, command } of tasks)
    failUnlessSkipped(run, 'ARCHIVING_FAILED', what, `${capitalized(command)}. Then retry the step.`, action);
  if (tasks.length === 0)
    run.state.followUps &&= run.state.followUps.filter(({ code }) => code !== 'ARCHIVING_FAILED');
  return tasks;
}

/**
 * Fails the step unless the new version has a backup, which is taken if necessary.
 * @param action Names what the check blocks. Only a cutover can proceed while a fence locks the tool out.
 * @returns The task that remains if an operator skipped the check.
 */
export async function requireBackup(
  run: Run,
  target: MajorTarget,
  action: 'cut over' | 'continue' | 'finalize',
): Promise<readonly FollowUp[]> {
  if (!hasBackupTool(run)) return [];
  const { state } = run;
  // Another attempt could take hours.
  if (state.skippedDeletionChecks?.includes('BACKUP_FAILED')) {
    state.backupRequest &&= { startedAt: state.backupRequest.startedAt };
    return [
      {
        what: 'An operator skipped the backup of the new version',
        command: 'check the backup configuration on every host, and take a full backup',
      },
    ];
  }
  try {
    if (!(await ensureBackup(run, target)) && action !== 'cut over')
      failStep('BACKUP_FAILED', 'the role of the backup tool cannot log in', 'Grant LOGIN to that role.');
  } catch (error) {
    if (error instanceof Interrupted) throw error;
    const { message, remedy } = toRunFailure(error);
    failUnlessSkipped(run, 'BACKUP_FAILED', message, remedy, action);
  }
  return [];
}

/** The probe may still be running. */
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
  await verifyWrites(run, `deleting ${data}`, data);
}

/** A rollback can start before the probe does. */
export async function verifyWritesInRollback(run: Run, data: string): Promise<void> {
  if (isInLedger(run, 'probe') && patched('rollback-needs-proof'))
    await verifyWritesBeforeDeleting(run, data);
}

/**
 * Whether the current step is the first irreversible one of its replication group. Nodes can be changed in a different
 * order than planned.
 */
function isAtPointOfNoReturn({ state: { direction, plan, step, steps, nodes } }: Run): boolean {
  if (direction === 'back' || step === undefined || !plan?.safety) return false;
  const isIrreversible = (id: string): boolean =>
    id === plan.pointOfNoReturn || plan.steps.some((s) => s.id === id && s.reversibility === 'none');
  const groupOf = (node: string | undefined) => nodes.find(({ id }) => id === node)?.group;
  const group = groupOf(steps.at(-1)?.node);
  const earlier = steps.filter(
    ({ node, result }) => result === 'done' && (!group || (groupOf(node) ?? group) === group),
  );
  return isIrreversible(step) && !earlier.some(({ id }) => isIrreversible(id));
}

function deletesData({ state: { plan, steps } }: Run): boolean {
  const step = steps.at(-1);
  return !!plan?.safety && !!step && hasEffect(step, 'deletes-data');
}

/** A skip at the point of no return does not cover a deletion, and each deletion may remove the last copy of a write. */
export function expireSkips(run: Run): void {
  const { state } = run;
  if (isAtPointOfNoReturn(run)) state.skippedDeletionChecks = undefined;
  else if (deletesData(run))
    state.skippedDeletionChecks &&= state.skippedDeletionChecks.filter(
      (code) => !['WRITES_LOST', 'WRITES_UNVERIFIED'].includes(code),
    );
}

/** Verifies what is observable before the point of no return or a deletion. A probe that has not started has no writes. */
export async function requireProof(run: Run): Promise<void> {
  if (run.state.direction === 'back') return;
  const isFirst = isAtPointOfNoReturn(run);
  // A partial change can leave the cluster unable to respond. A probe's writes always need proof at the point of no return.
  const isExempt = run.procedure.isHalfDone?.(run) === true && !(isFirst && isInLedger(run, 'probe'));
  if (isExempt && deletesData(run))
    addUnverified(run, [
      `lost writes and damage before step ${run.state.step ?? ''}: it completes a partial change`,
    ]);
  if (!(isFirst || deletesData(run)) || isExempt) return;
  if (!patched('point-of-no-return-needs-proof')) return;
  await requireNoDamage(run);
  if (isInLedger(run, 'probe'))
    await verifyWrites(
      run,
      isFirst ? 'the point of no return' : 'deleting data',
      "each node's data",
      'continue',
    );
  checkInterrupt(run);
}

/** Fails the step if the probe's writes cannot be checked. Returns `undefined` if an operator has skipped the check. */
export async function requireWriteLedger(
  run: Run,
  before: string,
  action?: string,
): Promise<WriteLedger | undefined> {
  try {
    return await readWriteLedger(run);
  } catch (error) {
    const { message, remedy } = toRunFailure(error);
    failUnlessSkipped(
      run,
      'WRITES_UNVERIFIED',
      `could not check for lost writes before ${before}: ${message}`,
      remedy,
      action,
    );
    return undefined;
  }
}

async function verifyWrites(run: Run, before: string, data: string, action?: string): Promise<void> {
  const ledger = await requireWriteLedger(run, before, action);
  if (!ledger) return;
  const { acknowledged, lost, lostKeys } = ledger;
  const search =
    run.procedure.whyRejected?.(run, 'abort') === undefined
      ? `Run \`rollgate abort ${clusterOfRun(run.state)}\`, which keeps ${data}, and search there for the keys listed under \`lostKeys\` in summary.json.`
      : `While the run is blocked, search ${data} for the probe's keys ${listed(lostKeys)}, and save any missing application data.`;
  if (lost === 0)
    addEvent(run, 'probe', `Found all ${acknowledged} acknowledged probe writes before ${before}`);
  else
    failUnlessSkipped(
      run,
      'WRITES_LOST',
      `the cluster lost ${lost} of ${acknowledged} acknowledged probe writes before ${before}`,
      `Application writes may also have been lost. ${search}`,
      action,
    );
}

/** The longest wait for clients to recover from the last step. Patroni's leader lock lasts 30 seconds by default. */
const recoveryMs = 60_000;

/** Fails the step unless the health checks that passed in the plan still pass. What remains broken becomes a task. */
export async function requireNoDamage(run: Run): Promise<void> {
  const { state, settings, target } = run;
  const planned = state.plan?.safety?.working ?? [];
  const skipped = state.skippedDeletionChecks ?? [];
  const working = planned.filter((name) => name !== archivingCheck || !skipped.includes('ARCHIVING_FAILED'));
  if (state.direction === 'back' || working.length === 0 || !patched('damage-is-detected')) return;
  addEvent(run, 'step', `Verifying what worked before the run: ${listed(working, 3)}`);
  const isSkipped = skipped.includes('DAMAGE_DETECTED');
  const { damaged, unexpected, acknowledged } = await interruptible(run, () =>
    act('findDamage', 'Verify that what worked before the run still works', {
      ...target,
      working,
      accept: settings.accept,
      timeoutMs: isSkipped ? 0 : Math.min(settings.timeouts.rejoin, recoveryMs),
    }),
  );
  state.followUps &&= state.followUps.filter(({ code }) => code !== 'DAMAGE_DETECTED');
  addFollowUps(run, [...unexpected, ...acknowledged]);
  if (unexpected.length === 0) return;
  if (damaged.some((name) => !state.damaged?.includes(name)))
    state.skippedDeletionChecks = skipped.filter((code) => code !== 'DAMAGE_DETECTED');
  state.damaged = damaged;
  const remedy = unexpected.map(({ command }) => `${capitalized(command)}.`).join(' ');
  failUnlessSkipped(
    run,
    'DAMAGE_DETECTED',
    unexpected.map(({ what }) => what).join('; '),
    `${remedy} Then run \`rollgate retry ${clusterOfRun(state)}\`.`,
    'continue',
  );
}
