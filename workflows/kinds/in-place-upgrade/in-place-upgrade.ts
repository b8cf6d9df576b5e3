import { whyIrreversible } from '../../../core/kinds/in-place-upgrade/kind.js';
import type { InPlaceRunState } from '../../../core/kinds/in-place-upgrade/types.js';
import { currentFailure } from '../../../core/run/status.js';
import { attempt, attemptFinish, type StepResult } from '../../engine/attempt.js';
import { finish } from '../../engine/finish.js';
import { loop } from '../../engine/loop.js';
import {
  acceptPlan,
  attemptPrepare,
  createScratch,
  initialProgress,
  needsPrepare,
} from '../../engine/prepare.js';
import { startRollback } from '../../engine/record.js';
import { newState, type Procedure } from '../../engine/run.js';
import { lockNodes } from '../../engine/safeguards.js';
import { withWriteMonitor } from '../../engine/writers.js';
import { cutOver, discard, reconcile } from './cutover.js';
import { type InPlaceRun, inputOf, isStepDone, retarget, trackUpgrade } from './in-place-run.js';
import {
  backUp,
  finalize,
  install,
  refresh,
  restoreRedundancy,
  trial,
  verify,
  verifyBeforeFinalizing,
} from './steps.js';
import { inPlaceStepTypes } from '../../../core/kinds/in-place-upgrade/steps.js';
import { verifyJointRestart } from '../../engine/node-facts.js';
import { addUnverified } from '../../engine/follow-ups.js';
import { hasBackupTool, verifyOldBackups } from '../../engine/backups.js';
import { requestPlan } from '../../engine/kind.js';
import { runWorkflow, planWorkflow } from '../../launch/entry.js';
import { holdFinalization } from '../../engine/finalization-hold.js';

/*
 * `state.inPlace.stage` determines the next step, and what happens if that step fails:
 *
 *   stage              steps                                        after a failure
 *   unchanged, staged  prepare, install, trial, cutover             automatic rollback (discard)
 *   undecided          recover                                      wait for an operator
 *   opened             restore-redundancy, refresh, backup,         wait for an operator
 *                      accept, finish
 *
 * The cutover normally leaves `undecided` itself. The recover step runs only if it could not, or if an earlier run
 * left the upgrade unfinished.
 */

async function planRun(run: InPlaceRun, expectedHash: string | undefined): Promise<void> {
  const { state } = run;
  const plan = await requestPlan(run.state.spec, run.target);
  state.nodes = plan.nodes.map((n) => initialProgress(n, plan.kind === 'done'));
  acceptPlan(run, plan, expectedHash, 'plan');
  if (!plan.inPlace?.unfinished) return;
  state.inPlace.stage = 'undecided';
  trackUpgrade(run);
  if (plan.safety && plan.inPlace.unfinished === 'opened')
    addUnverified(run, ['the settings and health from before the cutover: an earlier run performed it']);
}

function iterate(run: InPlaceRun): Promise<StepResult | 'complete'> {
  const { state } = run;
  const { stage } = state.inPlace;
  retarget(run);
  if (stage === 'undecided')
    return attempt(
      run,
      { id: 'recover', type: 'stop', title: 'Restore a writable primary', start: 'after-approval' },
      () => recover(run),
    );
  const isCutoverNext = state.direction === 'forward' && stage !== 'opened' && isStepDone(run, 'trial');
  // The monitor restarts with each step, because the cluster's definition and identities change. It would report
  // the cutover as a fault.
  if (!isCutoverNext) return withWriteMonitor(run, () => attemptOnlineStep(run));
  state.stall = undefined;
  return attempt(run, { id: 'cutover', type: 'convert', title: 'Stop and convert the cluster' }, () =>
    cutOver(run),
  );
}

async function recover(run: InPlaceRun): Promise<void> {
  // A run that performed the cutover already has its locks, and one of its hosts may be down.
  const isNewRun = !isStepDone(run, 'prepare');
  if (isNewRun) await lockNodes(run);
  if ((await reconcile(run)) === 'opened') return;
  procedure.rollBack(run, 'failure');
  // Adopt the earlier run's test tables, so that this run attempts a final write and then removes them.
  if (isNewRun) await createScratch(run);
}

type Step = readonly [
  id: keyof typeof inPlaceStepTypes,
  title: string,
  body: (run: InPlaceRun) => Promise<void>,
];

function remainingSteps(run: InPlaceRun): readonly Step[] {
  const { inPlace, direction } = run.state;
  if (direction === 'back')
    return inPlace.stage === 'staged' ? [['discard', 'Remove the data of the new version', discard]] : [];
  const steps: readonly Step[] =
    inPlace.stage === 'opened'
      ? [
          ['restore-redundancy', 'Restore redundancy', restoreRedundancy],
          ['refresh', 'Update statistics and extensions', refresh],
          ...(hasBackupTool(run) ? [['backup', 'Take a backup of the new version', backUp] as const] : []),
          ['accept', 'Delete the data of the previous version', finalize],
        ]
      : [
          ['install', 'Install the new version', install],
          ['trial', 'Upgrade a copy of the schema', trial],
        ];
  return steps.filter(([id]) => !isStepDone(run, id) && !(id === 'refresh' && inPlace.skipsRefresh));
}

function attemptOnlineStep(run: InPlaceRun): Promise<StepResult | 'complete'> {
  if (needsPrepare(run)) return attemptPrepare(run);
  const [next] = remainingSteps(run);
  // The comparison follows the refresh, so that a difference does not leave clients without statistics.
  if (next?.[0] === 'accept' && run.state.jointRestart?.length)
    return attempt(run, { id: 'compare-settings', type: 'background', title: 'Compare the settings' }, () =>
      verifyJointRestart(run),
    );
  if (next) {
    const [id, title, body] = next;
    const hold = id === 'accept' ? holdFinalization(run, id) : undefined;
    if (hold) return hold;
    const deletion = { data: 'the data of the previous version', verify: () => verifyBeforeFinalizing(run) };
    return attempt(run, { id, type: inPlaceStepTypes[id], title, ...deletion }, () => body(run));
  }
  return attemptFinish(run, async () => {
    await verify(run);
    if (run.state.direction === 'back') await verifyOldBackups(run, inputOf(run));
  });
}

const lacksRedundancy = (run: InPlaceRun): boolean =>
  run.state.inPlace.stage === 'opened' && !isStepDone(run, 'restore-redundancy');

const procedure: Procedure<InPlaceRunState> = {
  rollBack: (run) => startRollback(run, 'Rolling back the remaining changes of the upgrade'),
  needsOperator: ({ state }) =>
    state.direction === 'back' || ['undecided', 'opened'].includes(state.inPlace.stage),
  isHalfDone: (run) => run.state.inPlace.stage === 'undecided' || lacksRedundancy(run),
  whyRejected: ({ state }, request) => (request === 'rollback' ? whyIrreversible(state) : undefined),
  skip: {
    whyRejected: ({ state }) =>
      currentFailure(state)?.step === 'refresh'
        ? undefined
        : 'only a check or the refresh step can be skipped',
    apply({ state }) {
      state.inPlace.skipsRefresh = true;
      const task = {
        what: 'The refresh step was skipped',
        command: 'update statistics and extensions, verify WAL archiving, and take a new base backup',
      };
      state.followUps = [task, ...(state.followUps ?? [])];
    },
  },
  // An abort rolls back if it can. Otherwise, it keeps the old data but restores automatic failover.
  async restoreNodes(run) {
    if (run.state.inPlace.stage === 'undecided') await reconcile(run);
    if (run.state.inPlace.stage === 'staged') await discard(run);
    if (lacksRedundancy(run)) await restoreRedundancy(run);
  },
};

export const inPlaceUpgrade = runWorkflow('InPlaceUpgrade', {
  procedure,
  initialState: (spec) => ({ ...newState<InPlaceRunState>(spec), inPlace: { stage: 'unchanged' } }),
  plan: planRun,
  execute: async (run) => {
    retarget(run);
    await finish(run, await loop(run, 'migrating', iterate));
  },
});

export const planInPlaceUpgrade = planWorkflow('InPlaceUpgrade');
