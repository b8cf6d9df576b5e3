import type { NextReplacement, Pair } from '../../core/kinds/rolling-upgrade/next-replacement.js';
import { nextReplacement } from '../../core/kinds/rolling-upgrade/next-replacement.js';
import { switchStepId } from '../../core/kinds/rolling-upgrade/next-step.js';
import { compareVersions } from '../../core/plan/version-path.js';
import type { MembersView } from '../../core/run/activities.js';
import { membersOf } from '../../core/run/members.js';
import type { UpgradeRunState } from '../../core/run/state.js';
import type { Ending } from '../../core/run/status.js';
import { type ClusterView, type NodeId, nodesOf, valueOf } from '../../core/view.js';
import { act } from '../engine/activities.js';
import { type Answer, approvalFor, attempt, attemptDisturbing } from '../engine/attempt.js';
import { failStep } from '../engine/failure.js';
import { verifyEnd } from '../engine/finish.js';
import { focus, loop, patienceMs } from '../engine/loop.js';
import { needsPrepare, prepareOnce } from '../engine/prepare.js';
import { progressOf, remember } from '../engine/record.js';
import { interruptible, type Run } from '../engine/run.js';
import { awaitLevel, clearedGroups, levelReached, switchLevel } from '../nodes/levels.js';
import { addMember, giveClients, moveLeader, requireView, takeOutMember } from '../nodes/membership.js';
import { targetLevel } from '../nodes/replace.js';
import { restartsOnRequest } from '../nodes/restarts.js';
import { confirmSwitchover } from '../nodes/switchover.js';

type Step = Exclude<NextReplacement, { kind: 'stuck' | 'complete' }>;

/**
 * R-ROLL 11: new members on the target join, old ones are removed, one at a time, the former leader last. Rolling
 * back is the same with old and new exchanged; an old member joins again on an empty directory.
 */
export const rollByMembership = (run: Run<UpgradeRunState>): Promise<Ending> =>
  loop(run, 'rolling', turnOnce);

async function turnOnce(run: Run<UpgradeRunState>): Promise<Answer | 'complete'> {
  const { state } = run;
  const pairs = pairsOf(run);
  const decided = await attempt(run, 'observe', 'Observe', undefined, async () => {
    const look = async (): Promise<MembersView> => {
      focus(run, undefined);
      const joining = pairs.map((p) => p.fresh);
      const input = { ...run.target, joining, patienceMs };
      const seen = await interruptible(run, () => act('observeMembers', 'Check the member list', input));
      focus(run, membersOf(seen));
      return seen;
    };
    let seen = await look();
    if (await confirmSwitchover(run)) seen = await look();
    if (seen.view) remember(run, seen.view);
    const level = targetLevel(state);
    const next = nextReplacement({ seen, pairs, level, cleared: clearedGroups(state, level) });
    if (next.kind === 'stuck') failStep('STUCK', next.message, next.remedy);
    return { next, seen };
  });
  if (typeof decided === 'string') return decided;
  const { next, seen } = decided;
  if (needsPrepare(run)) return prepareOnce(run);
  if (next.kind === 'complete') return (seen.view && restartsOnRequest(run, seen.view)) ?? verify(run, seen);
  return take(run, next, seen);
}

/** The member that goes and the one that comes in its place, in the direction of the run. */
function pairsOf(run: Run<UpgradeRunState>): Pair[] {
  const { replacements } = run.state.spec.upgrade;
  return Object.entries(replacements).map(([old, fresh]) =>
    run.state.direction === 'forward' ? { old, fresh } : { old: fresh, fresh: old },
  );
}

/** What a node that joins is to run: forward the target, back what this node ran before. */
function versionFor(run: Run<UpgradeRunState>, node: NodeId): string {
  return run.state.direction === 'forward' ? run.state.spec.upgrade.to : progressOf(run, node).from;
}

function take(run: Run<UpgradeRunState>, next: Step, seen: MembersView): Promise<Answer> {
  const learnerLag = run.state.spec.upgrade.learnerLag;
  switch (next.kind) {
    case 'add':
      return attemptDisturbing(run, `add/${next.node}`, `Add ${next.node}`, next.node, () =>
        addMember(run, next.node, seen, {
          version: versionFor(run, next.node),
          learnerLag,
          level: levelBelow(run),
        }),
      );
    case 'remove':
      return attemptDisturbing(run, `remove/${next.node}`, `Remove ${next.node}`, next.node, async () => {
        await giveNewOnesClients(run);
        await takeOutMember(run, next.node, seen);
        const left = membersOf(seen).filter((id) => id !== next.node);
        // As long as an old member is there, the feature level may wait for it.
        if (pairsOf(run).some((p) => left.includes(p.old))) return;
        await awaitLevel(run, progressOf(run, next.node).group, targetLevel(run.state), left);
      });
    case 'switchover': {
      const [first] = next.candidates;
      const version = first === undefined ? '' : versionFor(run, first);
      return attemptDisturbing(
        run,
        `switchover/${next.group}`,
        `Switch over from ${next.from}`,
        next.from,
        async () => {
          await giveNewOnesClients(run);
          await moveLeader(run, { candidates: next.candidates, from: next.from, version }, seen);
        },
      );
    }
    case 'switch': {
      const id = switchStepId(next.how, next.group);
      const title = `Switch to feature level ${next.to}`;
      const { view } = seen;
      if (!view) return Promise.resolve('done');
      return attempt(run, id, title, undefined, () =>
        switchLevel(run, next, view, () => approvalFor(run, id, title), targetsOf(run, view)),
      );
    }
  }
}

/** New members get clients before old ones go, if that failed when they joined: else clients would lose the cluster. */
async function giveNewOnesClients(run: Run<UpgradeRunState>): Promise<void> {
  for (const { fresh } of pairsOf(run)) await giveClients(run, fresh);
}

/** In a downgrade, the level that members must be on before one joins that knows no later level. */
function levelBelow(run: Run): string | undefined {
  const { levels } = run.state.plan ?? {};
  const level = targetLevel(run.state);
  if (!levels || level === undefined) return undefined;
  return [levels.from, levels.to].some((other) => compareVersions(level, other) < 0) ? level : undefined;
}

/** What each member is to report before the feature level changes: those that stay and those that have come. */
function targetsOf(run: Run<UpgradeRunState>, view: ClusterView): Record<NodeId, string> {
  const joining = pairsOf(run).map((pair) => pair.fresh);
  return Object.fromEntries(
    nodesOf(view).map(({ id, version }) => [
      id,
      joining.includes(id) ? versionFor(run, id) : (valueOf(version) ?? ''),
    ]),
  );
}

const verify = (run: Run<UpgradeRunState>, seen: MembersView): Promise<Answer | 'complete'> =>
  attempt(run, 'finish', 'Finish', undefined, async () => {
    await approvalFor(run, 'finish', 'Finish');
    const members = membersOf(seen);
    focus(run, members);
    const view = requireView(seen);
    const level = targetLevel(run.state);
    await verifyEnd(run, targetsOf(run, view), level, members);
    if (level !== undefined) levelReached(run, level, members);
    return 'complete';
  });
