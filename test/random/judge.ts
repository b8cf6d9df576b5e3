import { currentFailure, outcomeOf, type RunState } from '../../core/index.js';
import { mayBeRefused, type InjectedFault, type RandomRun } from './generate.js';

/* Checks the result of a random run on real servers against the faults that were injected. */

/** With fewer acknowledged writes, "nothing was lost" proves too little. */
const minimumWrites = 20;

/** The test's interventions in a run. */
export interface Interventions {
  /**
   * The faults that were injected, each with its time in ISO 8601.
   * A fault has `missed` if its node was not running, or if the run did not accept the request.
   */
  readonly injected: readonly (InjectedFault & { readonly at: string; readonly missed: boolean })[];
  /** How often the operator sent `retry`. */
  readonly retries: number;
}

/** The test's observations, including those from runs that it terminated. */
export interface Evidence extends Interventions {
  readonly acknowledged: number;
  readonly lost: number;
  /** How often a primary was fenced, and how often an undisturbed run does that. */
  readonly fences: number;
  readonly plannedFences: number;
}

export interface Verdict {
  /** One line with the outcome and the counts. */
  readonly summary: string;
  /** The violated invariants. */
  readonly violations: readonly string[];
}

/** Checks the invariants that apply to every system. */
export function checkRunInvariants(plan: RandomRun, state: RunState, evidence: Evidence): Verdict {
  const { injected, acknowledged, lost, fences } = evidence;
  const { writes, borrowed, leftUndone } = state;
  const outcome = outcomeOf(state);
  const failure = state.cause ?? currentFailure(state);
  const violations: string[] = [];

  const refusals = state.plan?.refusals.map((r) => `${r.code} (${r.message})`) ?? [];
  const terminated = injected.some(({ kind }) => kind === 'terminated');
  if (refusals.length > 0) {
    if (!mayBeRefused(plan, terminated)) violations.push(`the plan is refused: ${refusals.join(', ')}`);
  } else {
    if (acknowledged < minimumWrites) violations.push(`only ${acknowledged} writes were acknowledged`);
    if (outcome !== 'completed' && !injected.some((fault) => explains(fault, state)))
      violations.push(
        `no injected fault explains the outcome ${outcome}: ${failure?.message ?? 'no failure'}`,
      );
  }
  if (lost > 0) violations.push(`${lost} of ${acknowledged} acknowledged writes are lost`);
  if (writes && writes.lost > 0)
    violations.push(`the probe lost ${writes.lost} of ${writes.acknowledged} writes`);
  const limit = fenceLimit(state, evidence);
  if (fences > limit) violations.push(`${fences} fences, but at most ${limit} are justified`);
  // The second storage remains if the run was neither finalized nor rolled back.
  const isSettled = outcome === 'completed' || outcome === 'rolled-back';
  if (borrowed.some((b) => b.kind !== 'storage' || isSettled) && leftUndone.length === 0)
    violations.push(`settings are not restored: ${borrowed.map((b) => b.id).join(', ')}`);
  if (outcome === 'running') violations.push('the run does not end');
  if (plan.variant && injected.every(({ missed }) => missed)) violations.push('no fault took effect');

  const faults = injected.map(describeFault);
  return {
    summary: `${outcome}${failure ? ` (${[failure, ...(state.plan?.refusals ?? [])].map(({ code }) => code).join(' ')})` : ''}, ${acknowledged} acknowledged, ${lost} lost, ${fences} of at most ${limit} fences, ${evidence.retries} retries, faults: ${faults.join(' ') || 'none'}`,
    violations,
  };
}

const describeFault = (fault: Interventions['injected'][number]): string =>
  `${fault.kind === 'operator' ? fault.asks : fault.kind}${fault.missed ? ' (missed)' : ''}`;

/** Compares the version that each node reports with the outcome of an upgrade. */
export function checkVersions(
  observed: Readonly<Record<string, string>>,
  [from, to]: readonly [string, string],
  state: RunState,
): string[] {
  const outcome = outcomeOf(state);
  return Object.entries(observed).flatMap(([id, version]) => {
    // A rolling rollback does not revert the nodes that a terminated run has upgraded.
    const initial = state.plan?.inPlace ? from : state.plan?.nodes.find((node) => node.id === id)?.from;
    const expected = outcome === 'completed' ? [to] : outcome === 'rolled-back' ? [initial] : [from, to];
    return expected.includes(version) ? [] : `${id} runs ${version} after the outcome ${outcome}`;
  });
}

/** Whether the fault can be the reason why the run did not complete. */
function explains(fault: Interventions['injected'][number], state: RunState): boolean {
  if (fault.kind === 'operator')
    return fault.asks !== 'pause' && state.decisions.some((d) => d.action === fault.asks && d.accepted);
  // The next run rolls back an in-place upgrade that was terminated before the new version accepted writes.
  if (fault.kind === 'terminated' && state.plan?.inPlace?.unfinished && outcomeOf(state) === 'rolled-back')
    return true;
  const failure =
    state.cause ?? currentFailure(state) ?? state.timeline.findLast((e) => e.kind === 'failure');
  if (fault.missed || !failure || failure.at < fault.at) return false;
  if ('node' in fault || fault.kind === 'terminated') return true;
  // A run survives the loss of a worker or of Temporal, unless that uses up the time limit for blocking writes.
  return state.steps.some(
    ({ id, startedAt }) =>
      id === failure.step && startedAt <= fault.at && /switchover|restart-primary|return|cutover/.test(id),
  );
}

/** Each fence is an outage, so every fence beyond the planned ones needs an operator's action as its reason. */
function fenceLimit(state: RunState, { plannedFences, injected, retries }: Evidence): number {
  const count = (kind: InjectedFault['kind']): number =>
    injected.filter((fault) => fault.kind === kind).length;
  const requested = injected.filter((fault) => fault.kind === 'operator' && fault.asks === 'rollback').length;
  const rollbacks = Math.max(requested, state.direction === 'back' ? 1 : 0);
  // After a failback, a major upgrade can cut over again.
  const passes = 1 + count('terminated') + rollbacks * (state.kind === 'StorageMigration' ? 2 : 1);
  // A manual switchover is a fence itself, and the run may have to move the primary away from that node.
  return plannedFences * passes + retries + 2 * count('moved-by-hand');
}
