import { CancellationScope, isCancellation, workflowInfo } from '@temporalio/workflow';
import type { Code } from '../../core/codes.js';
import type { FollowUp } from '../../core/ports/consumers.js';
import type { Target } from '../../core/run/activities.js';
import type { KindCompensation } from '../../core/run/compensation.js';
import { documentOf } from '../../core/run/documents.js';
import type { CommonInput, RunRecord, RunState, NodeStatus } from '../../core/run/state.js';
import type { Ending } from '../../core/run/status.js';
import type { ClusterSpec, RunSettings } from '../../core/spec.js';
import type { ClusterView, NodeId } from '../../core/view.js';
import { withOnly } from '../../core/with-only.js';
import { Interrupted, now } from './failure.js';
import { kindOfSpec } from '../../core/kinds/registry.js';

/*
 * A rollback or abort request stays in `run.interrupt` until the control loop applies it. Its effect on a
 * wait depends on `run.shielded` and `state.stall`:
 *
 *   wait                         scope stored in    canceled        then
 *   interruptible, not shielded  interruptibleWait  always          throws Interrupted
 *   interruptible, shielded      shieldedWait       during a stall  throws Interrupted
 *   unlessInterrupted            interruptibleWait  always          returns undefined
 *   unlessStalled                shieldedWait       during a stall  returns undefined
 */

type Interrupt = 'rollback' | 'abort';

/** An operator's decision for a run that a failed step has blocked. */
export type Unblock = 'retry' | 'skip' | Interrupt;

/** The hooks that are specific to one kind of run. Its planning and presentation are in `core/kinds/`. */
export interface Procedure<S extends RunState = RunState> {
  /** Switches the run to rolling back. The following loop iterations perform the rollback. */
  rollBack(run: Run<S>, cause: 'operator' | 'failure'): void;
  /** Lists the tasks that remain for the operator, beyond the ledger, when an automatic rollback fails. */
  remainingWork?(run: Run<S>): FollowUp[];
  /** Returns whether a failure must wait for an operator even if `onFailure` is `rollback`. */
  needsOperator?(run: Run<S>): boolean;
  /** Returns the reason for rejecting a rollback or abort request, or `undefined` to allow it. */
  whyRejected?(run: Run<S>, request: Interrupt): string | undefined;
  /** Validates and applies `skip` requests. By default, only the upgrade of a node can be skipped. */
  readonly skip?: { whyRejected(run: Run<S>): string | undefined; apply?(run: Run<S>): void };
  /** Ensures that each replication group has a writable primary. */
  reconcile?(run: Run<S>): Promise<void>;
  /** Wraps a long wait, such as for an operator, to keep the cluster writable during it. */
  duringWait?<T>(run: Run<S>, wait: () => Promise<T>): Promise<T>;
  /** Wraps the wait for an approval. */
  duringApproval?<T>(run: Run<S>, wait: () => Promise<T>): Promise<T>;
  /** Returns stopped nodes to service when the run ends, regardless of the outcome. */
  restoreNodes?(run: Run<S>): Promise<void>;
  /** Executes an undo action that is specific to this kind of run. */
  undo?(run: Run<S>, compensation: KindCompensation): Promise<void>;
  /** Returns the cluster that contains a node, or `undefined` for the run's own cluster. */
  clusterOf?(run: Run<S>, node: NodeId | undefined): ClusterSpec | undefined;
  /** Returns the cluster that accepts writes, or `undefined` for the run's own cluster. */
  writableCluster?(run: Run<S>): ClusterSpec | undefined;
  /**
   * Lists the clusters from which temporary test data must be removed. The default is the run's own cluster.
   */
  scratchClusters?(run: Run<S>): readonly { readonly what: string; readonly cluster?: ClusterSpec }[];
  /** Returns the versions to fetch to each node's host before any node is changed. */
  requiredVersions?(run: Run<S>): Readonly<Record<NodeId, readonly string[]>>;
  excludedFromComparison?(run: Run<S>): ClusterSpec['nodes'];
  /**
   * Returns the clusters in which the write probe searches for the primary, if they differ from `run.target`.
   */
  probeTarget?(run: Run<S>): { readonly cluster?: ClusterSpec; readonly also?: ClusterSpec };
  /** Returns a reason to abandon a gate wait and reconcile the roles, or `undefined` to keep waiting. */
  whyReconcileFirst?(run: Run<S>, view: ClusterView | undefined): string | undefined;
  /** Error codes that only mean that the cluster changed. The run selects a step again instead of failing. */
  readonly obsoleteStepCodes?: readonly Code[];
  /** Returns whether the caller (an operator or external tool) performs the maintenance on drained nodes. */
  isByCaller?(run: Run<S>): boolean;
  /** Advice for the operator when a gate times out. */
  readonly gateRemedy?: string;
  /**
   * Returns whether a partial change must be completed without delay, although no node is marked as out of
   * service.
   */
  isHalfDone?(run: Run<S>): boolean;
  /** Set if the stored state alone leads a step back to its wait, so that the step resumes a parked wait itself. */
  readonly reentersWaits?: true;
  /** Set if a later run can resume the work of an unfinished one. */
  readonly isResumable?: true;
  /** Replaces the default events for changes of a node's status. */
  nodeEvents?(run: Run<S>, node: NodeId): Partial<Record<NodeStatus, string>>;
  /** Present if restarts are meant to apply pending settings. Returns whether they do nothing else. */
  appliesSettings?(run: Run<S>): { readonly onlyRestarts: boolean };
  /** Returns true if neither the plan nor the current step includes a switchover. */
  keepsPrimary?(run: Run<S>): boolean;
  /** Set if the run does not need access to every host. */
  readonly skipsInaccessibleHosts?: true;
  /** Present if a `retry` request can change the limit of the write pause. */
  setWritePauseLimit?(run: Run<S>, ms: number): void;
}

/** The context of a run. Only `state` survives continue-as-new. */
export interface Run<S extends RunState = RunState> {
  readonly state: S;
  readonly procedure: Procedure<S>;
  /** Builds the workflow input for continue-as-new. */
  nextInput(state: S): CommonInput;
  /** The settings from the run's document. A `rejoin` request can override the rejoin timeout. */
  settings: RunSettings;
  /** The common input of activities. Its node list follows membership changes (see `targetNodes`). */
  target: Target;
  /** Runs as the first part of the `plan` step. */
  beforePlan?: () => Promise<void>;
  /** A request that the control loop has not applied yet. */
  interrupt?: Interrupt;
  unblock?: Unblock;
  /** The operator's response to the pending approval request. */
  verdict?: 'approved' | 'rejected';
  /** Set by a `rejoin` request, which reports that external maintenance has finished. */
  rejoinRequested?: boolean;
  /** The current wait, if a rollback or abort request can cancel it immediately. */
  interruptibleWait?: CancellationScope;
  /** The current wait, if a request can cancel it only while writes are stalled. */
  shieldedWait?: CancellationScope;
  /**
   * Set until the current step first affects clients, so that it can still be postponed. `drained` means that
   * its node was drained without any effect, because no proxy routes to it.
   */
  deferrable?: 'untouched' | 'drained';
  /**
   * Set after a wait for a maintenance window, until the run has checked the probe, whose lease may have
   * expired.
   */
  hasWaited?: boolean;
  /** Set while a step only waits for time to pass, although the status is `running`. */
  isSleeping?: boolean;
  /** The replication roles that were last observed during a wait. */
  roles?: string;
  /**
   * The expected outcome, set during cleanup. Waits for a primary are then limited, or skipped after an
   * abort.
   */
  ending?: Ending;
  /** Whether operator requests are deferred, as during a switchover, which has its own timeout. */
  shielded: boolean;
}

/** Returns the activity target for the cluster that contains `node`. */
export function targetOf(run: Run, node: NodeId | undefined): Target {
  const cluster = run.procedure.clusterOf?.(run, node);
  return cluster ? { ...run.target, cluster } : run.target;
}

export const writableCluster = (run: Run): ClusterSpec =>
  run.procedure.writableCluster?.(run) ?? run.target.cluster;

export const createRun = <S extends RunState>(
  state: S,
  procedure: Procedure<S>,
  nextInput: Run<S>['nextInput'],
): Run<S> => ({
  state,
  procedure,
  nextInput,
  settings: documentOf(state.spec),
  target: {
    cluster: state.targetedNodes ? withOnly(state.spec.cluster, state.targetedNodes) : state.spec.cluster,
    runId: state.run.id,
    identities: state.identities,
  },
  shielded: false,
});

export function newState<S extends RunState>(
  spec: S['spec'],
): RunRecord & { readonly kind: S['kind']; readonly spec: S['spec'] } {
  const info = workflowInfo();
  return {
    schemaVersion: 1,
    kind: kindOfSpec(spec).name,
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

export function checkInterrupt(run: Run): void {
  if (run.interrupt !== undefined) throw new Interrupted(run.interrupt);
}

/**
 * Runs `wait`, and throws `Interrupted` if a rollback or abort cancels it. In a shielded section, that
 * happens only while writes are stalled.
 */
export async function interruptible<T>(run: Run, wait: () => Promise<T>): Promise<T> {
  if (run.shielded) {
    const result = await unlessStalled(run, async () => ({ value: await wait() }));
    if (!result) throw new Interrupted(run.interrupt ?? '');
    return result.value;
  }
  checkInterrupt(run);
  const scope = new CancellationScope();
  run.interruptibleWait = scope;
  try {
    return await scope.run(wait);
  } catch (error) {
    if (isCancellation(error) && scope.consideredCancelled && run.interrupt)
      throw new Interrupted(run.interrupt);
    throw error;
  } finally {
    run.interruptibleWait = undefined;
  }
}

/**
 * Runs a wait that a rollback or abort request cancels even in a shielded section. Returns `undefined` if it
 * was canceled; the request stays pending.
 */
export const unlessInterrupted = <T>(run: Run, wait: () => Promise<T>): Promise<T | undefined> =>
  runCancelable(run, 'interruptibleWait', wait);

/**
 * Runs a wait that a request cancels only while writes are stalled, because that may be the only way to
 * unblock them. Returns `undefined` if it was canceled.
 */
export const unlessStalled = <T>(run: Run, wait: () => Promise<T>): Promise<T | undefined> =>
  runCancelable(run, 'shieldedWait', wait);

async function runCancelable<T>(
  run: Run,
  slot: 'interruptibleWait' | 'shieldedWait',
  wait: () => Promise<T>,
): Promise<T | undefined> {
  const scope = new CancellationScope();
  run[slot] = scope;
  try {
    return await scope.run(wait);
  } catch (error) {
    if (isCancellation(error) && scope.consideredCancelled) return undefined;
    throw error;
  } finally {
    run[slot] = undefined;
  }
}

export function cancelIfStalled(run: Run): boolean {
  if (run.interrupt === undefined || !run.state.stall || !run.shieldedWait) return false;
  run.shieldedWait.cancel();
  return true;
}

/** Operator requests are deferred until the next safe point. */
export async function shielded<T>(run: Run, body: () => Promise<T>): Promise<T> {
  run.shielded = true;
  try {
    return await CancellationScope.nonCancellable(body);
  } finally {
    run.shielded = false;
  }
}

/** Returns the activity target extended by `node`, which may not be a current member. */
export const targetWith = (run: Run, node: NodeId): Target => {
  const nodes = [node, ...run.target.cluster.nodes.map((n) => n.id)];
  return { ...run.target, cluster: withOnly(run.state.spec.cluster, nodes) };
};
