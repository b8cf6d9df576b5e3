import { workflowInfo } from '@temporalio/workflow';
import { nextStage, type NextStage } from '../../../core/kinds/cluster-formation/next-stage.js';
import type { FollowUp } from '../../../core/ports/consumers.js';
import type { FormationView } from '../../../core/kinds/cluster-formation/activities.js';
import { knownMembers, membersOf } from '../../../core/run/members.js';
import type { FormationRunSpec, FormationRunState } from '../../../core/kinds/cluster-formation/types.js';
import type { ClusterSpec } from '../../../core/spec.js';
import { valueOf } from '../../../core/view.js';
import { withOnly } from '../../../core/with-only.js';
import { act } from '../../engine/activities.js';
import { attempt, attemptFinish, attemptObserve, type StepResult } from '../../engine/attempt.js';
import { failStep } from '../../engine/failure.js';
import { finish } from '../../engine/finish.js';
import { targetNodes, loop, memberTimeoutMs } from '../../engine/loop.js';
import { acceptPlan, initialProgress, needsPrepare, attemptPrepare } from '../../engine/prepare.js';
import { startRollback } from '../../engine/record.js';
import { interruptible, newState, type Procedure } from '../../engine/run.js';
import { confirmSwitchover } from '../../nodes/switchover.js';
import {
  type FormationRun,
  expandCluster,
  initSeed,
  shrinkCluster,
  serveSeed,
  transferLeadership,
  verifyMembers,
} from './steps.js';
import { stageTypes } from '../../../core/kinds/cluster-formation/plan.js';
import { verifyJointRestart } from '../../engine/node-facts.js';
import { requestPlan } from '../../engine/kind.js';
import { runWorkflow, planWorkflow, internalEntry } from '../../launch/entry.js';
import { object, clusterShape } from '../../../core/api/shapes.js';
import { runKinds } from '../../../core/kinds/registry.js';

/*
 * The seed's mode determines the next stage:
 *
 *   mode        seed's data             next stage                              can roll back
 *   standalone  original, no mode file  init                                    yes
 *   preparing   being converted         init (repeated)                         yes
 *   seeded      converted               serve                                   no
 *   cluster     in use by the member    expand, transfer-leader, remove-member  no
 */

/** The probe starts before the new members join, and must keep writing if the seed is removed. */
function probeTarget({ state: { spec }, target }: FormationRun): { readonly cluster: ClusterSpec } {
  const joining = spec.stages.includes('expand') ? spec.formation.expand : [];
  return { cluster: withOnly(spec.cluster, [...target.cluster.nodes.map(({ id }) => id), ...joining]) };
}

/** No node serves clients between the stop of the standalone node and its start as a member. */
const isHalfDone = ({ state }: FormationRun): boolean =>
  ['preparing', 'seeded'].includes(state.formation.mode);

function initialState(spec: FormationRunSpec): FormationRunState {
  const fresh = newState<FormationRunState>(spec);
  // The bootstrap token of the new cluster (`initial-cluster-token` in etcd).
  const token = `${spec.cluster.name}-${fresh.run.id}`;
  return { ...fresh, formation: { mode: 'standalone', checkpoint: '', checkpoints: [], token } };
}

async function planRun(run: FormationRun, expectedHash: string | undefined): Promise<void> {
  const result = await requestPlan(run.state.spec, run.target);
  // Nodes that are already voters start as complete.
  run.state.nodes = result.nodes.map((n) => initialProgress(n, n.role === 'voter'));
  acceptPlan(run, result, expectedHash, 'form plan');
}

async function iterate(run: FormationRun): Promise<StepResult | 'complete'> {
  const { formation: spec } = run.state.spec;
  const decision = await attemptObserve(run, async () => {
    const inspect = (): Promise<FormationView> => {
      targetNodes(run, undefined);
      const summary = 'Check the formation state and the member list';
      const input = { ...run.target, formation: spec, patienceMs: memberTimeoutMs };
      return interruptible(run, () => act('inspectFormation', summary, input));
    };
    let view = await inspect();
    targetNodes(run, membersOf(view));
    // Resolving a leadership transfer with an unknown outcome makes the observation stale.
    if (await confirmSwitchover(run)) view = await inspect();
    recordProgress(run, view);
    if (run.state.direction === 'back') return { view };
    const next = nextStage(view, spec, run.state.spec.stages);
    if (next.stage === 'stuck') failStep('STUCK', next.message, next.remedy);
    return { view, next };
  });
  if (typeof decision === 'string') return decision;
  const { next, view } = decision;
  if (!next) return restoreStandalone(run, view);
  if (next.stage === 'complete') return verify(run, view);
  if (needsProbe(run, view)) return attemptPrepare(run);
  return runStage(run, next, view);
}

/** The write probe starts as soon as the cluster serves requests, so that it covers all later stages. */
const needsProbe = (run: FormationRun, view: FormationView): boolean =>
  valueOf(view.mode)?.mode === 'cluster' && needsPrepare(run);

function runStage(
  run: FormationRun,
  next: Exclude<NextStage, { stage: 'complete' | 'stuck' }>,
  view: FormationView,
): Promise<StepResult> {
  const id = `${next.stage}/${next.node}`;
  const title = titles[next.stage](next.node);
  return attempt(run, { id, type: stageTypes[next.stage], title, node: next.node }, async () => {
    if (run.state.formation.mode === 'cluster' && next.stage !== 'serve') await verifyJointRestart(run);
    switch (next.stage) {
      case 'init':
        return initSeed(run);
      case 'serve':
        return serveSeed(run);
      case 'expand':
        return expandCluster(run, next.node, view);
      case 'transfer-leader':
        return transferLeadership(run, [next.node], next.from, view);
      case 'remove-member':
        return shrinkCluster(run, next.node, next.leads, view);
    }
  });
}

const titles = {
  init: (node: string) => `Convert ${node} into the first cluster member`,
  serve: (node: string) => `Start ${node} as a single-member cluster`,
  expand: (node: string) => `Add ${node}`,
  'transfer-leader': (node: string) => `Transfer leadership to ${node}`,
  'remove-member': (node: string) => `Remove ${node}`,
} as const;

const verify = (run: FormationRun, view: FormationView): Promise<StepResult | 'complete'> =>
  attemptFinish(run, async () => {
    if (valueOf(view.mode)?.mode === 'cluster') await verifyMembers(run, view);
  });

/** The mode file is authoritative, even if another run wrote it. */
function recordProgress(run: FormationRun, view: FormationView): void {
  const { formation: state } = run.state;
  const record = valueOf(view.mode);
  if (view.mode.kind === 'known') {
    state.mode = record?.mode ?? 'standalone';
    state.checkpoint = record?.checkpoint ?? '';
    if (record) run.state.resumeHint = record.resumeHint;
  }
  // An earlier run may have stopped the node, so prefer the mode file's record of whether it was running.
  if (view.standalone) state.wasRunning ??= record?.wasRunning ?? valueOf(view.standalone.running);
  for (const member of knownMembers(view)) {
    const node = run.state.nodes.find((n) => n.id === member.node);
    if (node) node.roleAfter = member.role;
  }
}

/** Rolls back an unfinished conversion, and restarts the seed if it was running before. */
async function restoreStandalone(run: FormationRun, view: FormationView): Promise<StepResult | 'complete'> {
  const state = run.state.formation;
  const { seed } = run.state.spec.formation;
  return attempt(
    run,
    {
      id: `rollback/${seed}`,
      type: 'stop',
      title: `Restore ${seed} as a standalone node`,
      node: seed,
      start: 'immediately',
    },
    async () => {
      const mode = valueOf(view.mode)?.mode ?? 'standalone';
      if (view.mode.kind === 'unknown' || (mode !== 'standalone' && mode !== 'preparing')) {
        failStep(
          'STUCK',
          `cannot restore ${seed} as a standalone node without risking the loss of recent writes: ${view.mode.kind === 'unknown' ? 'the progress of its conversion is unknown' : `it has already been converted (formation mode "${mode}")`}`,
          'Abort the run, which leaves the current members in place. To remove a member, use `rollgate form remove-member`.',
        );
      }
      targetNodes(run, [seed]);
      // Do not start a node that is already running.
      const isRunning = view.standalone && valueOf(view.standalone.running) === true;
      await act('restoreStandalone', `Restore ${seed} as a standalone node`, {
        ...run.target,
        seed,
        start: state.wasRunning === true && isRunning !== true,
        timeoutMs: run.settings.timeouts.start,
        pollMs: run.settings.poll,
      });
      state.mode = 'standalone';
      state.checkpoint = '';
      return 'complete';
    },
  );
}

const rollBack = (run: FormationRun): void => startRollback(run, 'Rolling back to a standalone node');

const remainingWork = ({ state: { spec, formation, resumeHint } }: FormationRun): FollowUp[] => [
  { what: `${spec.formation.seed} was left in formation mode "${formation.mode}"`, command: resumeHint },
];

const formationProcedure: Procedure<FormationRunState> = {
  rollBack,
  remainingWork,
  isHalfDone,
  probeTarget,
  isResumable: true,
};

/**
 * Each iteration selects the next requested stage from the member list and the mode file. A rollback is
 * possible until the data is converted. See R-FORM in test/RULES.md.
 */
export const clusterFormation = runWorkflow('ClusterFormation', {
  procedure: formationProcedure,
  initialState,
  plan: planRun,
  execute: async (run) => finish(run, await loop(run, 'forming', iterate)),
  startBackward: rollBack,
});

export const planFormation = planWorkflow('ClusterFormation');

export const inspectFormation = internalEntry(
  object({ cluster: clusterShape, formation: object(runKinds.ClusterFormation.shape) }),
  (input: Omit<FormationRunSpec, 'stages'>) =>
    act('inspectFormation', `Check the formation status of ${input.cluster.name}`, {
      ...input,
      runId: workflowInfo().runId,
    }),
);
