import type { FormationView } from './activities.js';
import { unreadableMemberList, votersOf } from '../../run/members.js';
import type { ClusterFormationSpec, FormationStage } from './spec.js';
import { type NodeId, valueOf } from '../../view.js';

/**
 * `init` converts the standalone node's data, `serve` starts it as the first member, and `expand` adds a
 * member. `leads` means that the member to remove is the leader. `stuck` means that no stage can be selected
 * safely.
 */
export type NextStage =
  | { readonly stage: 'init' | 'serve'; readonly node: NodeId }
  | { readonly stage: 'expand'; readonly node: NodeId }
  | { readonly stage: 'transfer-leader'; readonly node: NodeId; readonly from: NodeId }
  | { readonly stage: 'remove-member'; readonly node: NodeId; readonly leads: boolean }
  | { readonly stage: 'complete' }
  | { readonly stage: 'stuck'; readonly message: string; readonly remedy: string };

/** The decision uses only the member list and the mode file, so a new run can resume after any interruption. */
export function nextStage(
  view: FormationView,
  formation: ClusterFormationSpec,
  stages: readonly FormationStage[],
): NextStage {
  const { seed } = formation;
  if (view.mode.kind === 'unknown') {
    return {
      stage: 'stuck',
      message: `could not read the formation state of ${seed}: ${view.mode.reason}`,
      remedy:
        'Give the worker read access to the state file <data directory>.rollgate-mode.json, then retry.',
    };
  }
  const mode = view.mode.value?.mode ?? 'standalone';
  if (mode === 'standalone' || mode === 'preparing')
    return ifRequested(stages, { stage: 'init', node: seed });
  if (mode === 'seeded') return ifRequested(stages, { stage: 'serve', node: seed });

  const members = view.members && valueOf(view.members);
  const leaders = view.view?.groups[0]?.primaries;
  if (!members || leaders?.length !== 1) return { stage: 'stuck', ...unreadableMemberList(view) };
  const voters = votersOf(view);
  // A learner left by an interrupted attempt is selected again. A node that is listed for removal is never
  // added, or it would rejoin after being removed.
  const joining = formation.expand.find((id) => !voters.includes(id) && !formation.remove.includes(id));
  if (joining !== undefined && stages.includes('expand')) return { stage: 'expand', node: joining };
  const [from] = leaders;
  const { leader } = formation;
  if (leader !== undefined && from !== undefined && from !== leader && stages.includes('transfer-leader')) {
    return { stage: 'transfer-leader', node: leader, from };
  }
  const leaving = formation.remove.find((id) => members.some((m) => m.node === id));
  if (leaving !== undefined && stages.includes('remove-member')) {
    return { stage: 'remove-member', node: leaving, leads: from === leaving };
  }
  return { stage: 'complete' };
}

/** An unrequested stage completes the run, because later stages depend on it. */
const ifRequested = (
  stages: readonly FormationStage[],
  step: Extract<NextStage, { node: NodeId }>,
): NextStage => (stages.includes(step.stage) ? step : { stage: 'complete' });
