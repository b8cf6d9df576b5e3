import { CancellationScope, isCancellation, workflowInfo } from '@temporalio/workflow';
import { nameOfKind } from '../../core/kinds/registry.js';
import type { FollowUp } from '../../core/ports/consumers.js';
import type { Target } from '../../core/run/activities.js';
import type { KindCompensation } from '../../core/run/compensation.js';
import { documentOf } from '../../core/run/documents.js';
import type { InputOfEvery } from '../../core/run/input.js';
import type { RunRecord, RunState } from '../../core/run/state.js';
import type { Ending } from '../../core/run/status.js';
import type { ClusterSpec, RunSettings } from '../../core/spec.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { Interrupted, now } from './failure.js';

/** What the operator has asked for that ends the procedure in progress. */
type Interrupt = 'rollback' | 'abort';

/** The answer of an operator to a blocked run. */
export type Unblock = 'retry' | 'skip' | Interrupt;

/** What only one kind of run knows of how it is run and undone; what people are told of it is in `core/kinds/`. */
export interface Procedure<S extends RunState = RunState> {
  /** From here on the run goes back: the next turn of its loop decides how. */
  goBack(run: Run<S>, cause: 'operator' | 'failure'): void;
  /** Lists the tasks that remain for the operator, beyond the ledger, when an automatic rollback fails. */
  remainingWork?(run: Run<S>): FollowUp[];
  /** Whether a failure must wait for an operator, whatever the spec says: the run can neither turn nor end. */
  mustWait?(run: Run<S>): boolean;
  /** Why a request to turn back or to end cannot take effect now, or `undefined`. */
  objectionTo?(run: Run<S>, request: Interrupt): string | undefined;
  /** What an operator may leave undone other than the replacement of a node. */
  readonly leave?: { objection(run: Run<S>): string | undefined; take?(run: Run<S>): void };
  /** See to it that a node takes writes. */
  settle?(run: Run<S>): Promise<void>;
  /** See to it that a node takes writes for as long as the run waits for an operator. */
  meanwhile?<T>(run: Run<S>, wait: () => Promise<T>): Promise<T>;
  /** Bring back, at every end, what was stopped. */
  bringBack?(run: Run<S>): Promise<void>;
  /** Take back what only this kind of run does. */
  undo?(run: Run<S>, compensation: KindCompensation): Promise<void>;
  /** The cluster of a node, where it is not the run's own. */
  clusterOf?(run: Run<S>, node: NodeId | undefined): ClusterSpec | undefined;
  /** The cluster that takes the writes, where it is not the run's own. */
  writable?(run: Run<S>): ClusterSpec | undefined;
  /** The clusters that have scratch objects at the end; default: the run's own. */
  scratchOn?(run: Run<S>): readonly { readonly what: string; readonly cluster?: ClusterSpec }[];
  /** Node → the versions whose software must be on its machine before any node is touched; default: none. */
  needed?(run: Run<S>): Readonly<Record<NodeId, readonly string[]>>;
  /** Nodes whose copies are given up, so that they are not compared. */
  uncompared?(run: Run<S>): ClusterSpec['nodes'];
  /** Where the probe finds the primary, beside what the step in progress sees. */
  probed?(run: Run<S>): { readonly cluster?: ClusterSpec; readonly also?: ClusterSpec };
  /** Why the step in progress does not fit what is seen while it waits for a gate. */
  whyReconcileFirst?(run: Run<S>, view: ClusterView | undefined): string | undefined;
  /** Codes of failures that say no more than that the cluster has changed: the run decides anew. */
  readonly overtakenBy?: readonly string[];
  /** Whether the caller does the work on a node, and not the run. */
  isByCaller?(run: Run<S>): boolean;
  /** What an operator does about a gate that does not pass. */
  readonly remedyOfGate?: string;
  /** Whether clients are without something until the next step is done, though no node is out of service. */
  isHalfDone?(run: Run<S>): boolean;
  /** Whether another run goes on from where this one has stopped. */
  readonly isResumable?: true;
}

/** One run in memory: its state, and what only lives between two safe points. */
export interface Run<S extends RunState = RunState> {
  readonly state: S;
  readonly procedure: Procedure<S>;
  /** The input with which this workflow goes on after continue-as-new. */
  carry(state: S): InputOfEvery;
  /** What the user has set; a caller may change how long its node may take to catch up. */
  settings: RunSettings;
  /** The cluster as the step in progress sees it: a formation has more members with each stage. */
  target: Target;
  interrupt?: Interrupt;
  unblock?: Unblock;
  /** The operator's verdict on the approval that waits. */
  verdict?: 'approved' | 'rejected';
  /** The caller has said that its node is back. */
  isBack?: boolean;
  /** The wait that an interrupt may end at once; nothing else is ever cancelled. */
  waiting?: CancellationScope;
  /** The wait that no request interrupts, unless writers wait in vain meanwhile. */
  underway?: CancellationScope;
  /** The step in progress has not disturbed a client yet. `drained`: its node is out of a routing that there is not. */
  unbegun?: 'untouched' | 'drained';
  /** A step has waited for its window, and the next one has not seen to the probe yet: its lease may be over. */
  hasWaited?: boolean;
  /** Who led and who followed when a run that waits looked last. */
  roles?: string;
  /** How the run is about to end: it waits for little any more, and for nothing once it is aborted. */
  ending?: Ending;
  /** No request of an operator takes effect now: a switchover is under way and ends within its own time. */
  shielded: boolean;
}

/** The target of an activity that asks about a node. */
export function targetOf(run: Run, node: NodeId | undefined): Target {
  const cluster = run.procedure.clusterOf?.(run, node);
  return cluster ? { ...run.target, cluster } : run.target;
}

/** The cluster that takes the writes, as the run has made it. */
export const writable = (run: Run): ClusterSpec => run.procedure.writable?.(run) ?? run.target.cluster;

export const runOf = <S extends RunState>(
  state: S,
  procedure: Procedure<S>,
  carry: Run<S>['carry'],
): Run<S> => ({
  state,
  procedure,
  carry,
  settings: documentOf(state.spec),
  target: { cluster: state.spec.cluster, runId: state.run.id, identities: state.identities },
  shielded: false,
});

/** The state of a run that has done nothing yet, but for what only its kind has. */
export function newState<S extends RunState>(
  spec: S['spec'],
): RunRecord & { readonly kind: S['kind']; readonly spec: S['spec'] } {
  const info = workflowInfo();
  return {
    schemaVersion: 1,
    kind: nameOfKind(spec),
    run: {
      id: info.firstExecutionRunId,
      workflowId: info.workflowId,
      name: documentOf(spec).name,
      cluster: spec.cluster.name,
      system: spec.cluster.system,
      startedAt: now(),
    },
    spec,
    status: { kind: 'running', work: 'planning', pauseRequested: false },
    direction: 'forward',
    steps: [],
    nodes: [],
    gates: [],
    switchovers: [],
    switches: [],
    backups: [],
    borrowed: [],
    compensations: [],
    decisions: [],
    timeline: [],
    samples: [],
    approved: [],
    skipped: [],
    leftUndone: [],
    faults: [],
    resumeHint: '',
  };
}

/** Leave the procedure in progress if the operator has asked for a rollback or an abort. */
export function checkInterrupt(run: Run): void {
  if (run.interrupt !== undefined) throw new Interrupted(run.interrupt);
}

/** Wait for something that an operator's rollback or abort may end at once. */
export async function interruptible<T>(run: Run, wait: () => Promise<T>): Promise<T> {
  if (run.shielded) {
    const answer = await unlessStalled(run, async () => ({ of: await wait() }));
    if (!answer) throw new Interrupted(run.interrupt ?? '');
    return answer.of;
  }
  checkInterrupt(run);
  const scope = new CancellationScope();
  run.waiting = scope;
  try {
    return await scope.run(wait);
  } catch (error) {
    if (isCancellation(error) && scope.consideredCancelled && run.interrupt)
      throw new Interrupted(run.interrupt);
    throw error;
  } finally {
    run.waiting = undefined;
  }
}

/**
 * A wait that a request ends where everything else is shielded.
 * @returns `undefined`: a request has come, which takes effect later unless it ends the run
 */
export const unlessAsked = <T>(run: Run, wait: () => Promise<T>): Promise<T | undefined> =>
  until(run, 'waiting', wait);

/** A wait that a request ends only while writers wait too: for them it may be the only way out. */
export const unlessStalled = <T>(run: Run, wait: () => Promise<T>): Promise<T | undefined> =>
  until(run, 'underway', wait);

async function until<T>(
  run: Run,
  place: 'waiting' | 'underway',
  wait: () => Promise<T>,
): Promise<T | undefined> {
  const scope = new CancellationScope();
  run[place] = scope;
  try {
    return await scope.run(wait);
  } catch (error) {
    if (isCancellation(error) && scope.consideredCancelled) return undefined;
    throw error;
  } finally {
    run[place] = undefined;
  }
}

/** Give up the wait under way if an operator turns the run while writers wait. @returns whether it was given up */
export function yieldToWriters(run: Run): boolean {
  if (run.interrupt === undefined || !run.state.stall || !run.underway) return false;
  run.underway.cancel();
  return true;
}

/** Run what an operator's request must not interrupt; the request takes effect at the next safe point. */
export async function shielded<T>(run: Run, body: () => Promise<T>): Promise<T> {
  run.shielded = true;
  try {
    return await CancellationScope.nonCancellable(body);
  } finally {
    run.shielded = false;
  }
}

/** The target of an activity that is about a node which the step in progress may not see any more. */
export const targetWith = (run: Run, node: NodeId): Target => {
  const seen = [node, ...run.target.cluster.nodes.map((n) => n.id)];
  return { ...run.target, cluster: withOnly(run.state.spec.cluster, seen) };
};
