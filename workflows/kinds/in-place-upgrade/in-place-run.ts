import { inPlaceGates } from '../../../core/kinds/in-place-upgrade/steps.js';
import type { InPlacePlan } from '../../../core/kinds/in-place-upgrade/state.js';
import type { FollowUp } from '../../../core/ports/consumers.js';
import type { InPlaceTarget } from '../../../core/kinds/in-place-upgrade/activities.js';
import type { InPlaceRunState } from '../../../core/kinds/in-place-upgrade/types.js';
import type { ClusterView } from '../../../core/view.js';
import { withOnly } from '../../../core/with-only.js';
import { failInternal } from '../../engine/failure.js';
import { passGates } from '../../engine/gates.js';
import { addEvent } from '../../engine/record.js';
import type { Run } from '../../engine/run.js';
import { trackChange } from '../../engine/saga.js';

export type InPlaceRun = Run<InPlaceRunState>;

export const planOf = ({ state }: InPlaceRun): InPlacePlan =>
  state.plan?.inPlace ?? failInternal('the plan of the in-place upgrade has no layout');

export const inputOf = (run: InPlaceRun): InPlaceTarget => ({
  ...run.target,
  ...run.state.spec,
  layout: planOf(run).layout,
});

export const isStepDone = ({ state }: InPlaceRun, id: string): boolean =>
  state.steps.some((s) => s.id === id && s.result === 'done');

/** Points the engine's activities at the nodes that run the new version, once it accepts writes. */
export function retarget(run: InPlaceRun): void {
  if (run.state.inPlace.stage !== 'opened') return;
  const { upgraded, layout } = planOf(run);
  const nodes = upgraded.nodes
    .map((n) => n.id)
    .filter((id) => id !== layout.spare || isStepDone(run, 'accept'));
  run.target = { ...run.target, cluster: withOnly(upgraded, nodes) };
}

export const awaitHealthy = (run: InPlaceRun): Promise<ClusterView | undefined> =>
  passGates(run, { what: 'the cluster is healthy', gates: inPlaceGates(run.target.cluster) });

/** The ID under which the ledger lists the upgrade until it is finalized or discarded. */
export const upgradeChangeId = 'in-place';

export const trackUpgrade = (run: InPlaceRun): void =>
  trackChange(run, {
    id: upgradeChangeId,
    kind: 'storage',
    name: 'the unfinished in-place upgrade',
    value: 'present',
    giveBack: 'start the same upgrade again with the original cluster file',
  });

export function addTasks(run: InPlaceRun, tasks: readonly FollowUp[] = []): void {
  const others = (run.state.followUps ?? []).filter(({ what }) => !tasks.some((task) => task.what === what));
  if (tasks.length > 0) run.state.followUps = [...tasks, ...others];
  for (const { what, command } of tasks) addEvent(run, 'migration', `${what}: ${command}`);
}
