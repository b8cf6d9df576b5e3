import type { ControlInput, NodeId, RunState } from '../core/index.js';
import { drainedIn, failedWith, isOver, outcomeOf, RollgateError } from '../core/index.js';
import { isByCaller } from '../core/plan/input.js';
import { hasCode, isErrorCode } from '../temporal/errors.js';
import { poll } from '../util/poll.js';
import type { RunHandle, WaitOptions } from './run-handle.js';
import type { StartDrainInput } from './run-start.js';

/** Options for {@link RollgateClient.rejoin}. */
export interface RejoinOptions extends WaitOptions, Pick<ControlInput, 'by' | 'reason'> {
  /**
   * The time limit in milliseconds for the node to catch up. The default is the run's `timeouts.rejoin`
   * setting, normally 60 seconds.
   */
  readonly withinMs?: number;
}

/** Start a drain, or go on with the one of the same node, and wait until the node may be taken down. */
export async function drainNode(
  { cluster, node }: StartDrainInput,
  runs: { begin(): Promise<RunHandle>; get(cluster: string): Promise<RunHandle> },
  options?: WaitOptions,
): Promise<RunHandle> {
  if (!cluster.nodes.some((n) => n.id === node)) {
    const names = cluster.nodes.map((n) => n.id).join(', ');
    throw new RollgateError(
      'USAGE',
      `cluster ${cluster.name} has no node named ${node}`,
      `Specify one of these nodes: ${names}.`,
    );
  }
  const handle = await runs.begin().catch(async (error: unknown) => {
    if (!hasCode(error, 'RUN_ALREADY_RUNNING')) throw error;
    const there = await runs.get(cluster.name);
    const state = await there.status();
    if (isDrainOf(state, node) && !isOver(state)) return there;
    throw error;
  });
  const state = await until(handle, (s) => drainedIn(s) === node, options);
  if (!isOver(state)) return handle;
  if (outcomeOf(state) === 'completed') {
    const remedy = 'If you still need to stop the node, drain it again.';
    throw new RollgateError(
      'CONTROL_REFUSED',
      `${node} was drained, but another request has already returned it to service`,
      remedy,
    );
  }
  throw whyNot(state, `could not drain ${node}`);
}

const isDrainOf = ({ spec }: RunState, node: NodeId): boolean => 'drain' in spec && spec.drain.node === node;

/** Say that the node is back, and wait until it serves. */
export async function rejoinNode(
  handle: RunHandle,
  node: NodeId,
  { by, reason, withinMs, ...options }: RejoinOptions = {},
): Promise<RunState> {
  const serves = (state: RunState): boolean => {
    const isItsRun = 'upgrade' in state.spec ? isByCaller(state.spec.upgrade) : isDrainOf(state, node);
    const found = state.nodes.find((n) => n.id === node);
    return isItsRun && found?.status === 'complete' && found.withCaller === undefined;
  };
  // Whoever asks once more is told the same.
  if (!serves(await handle.status())) await handle.rejoin({ node, by, reason, withinMs });
  // Of a drain the run is over as well then, so that the next one can begin.
  const ended = (s: RunState): boolean => drainedIn(s) === node || (!isDrainOf(s, node) && serves(s));
  const state = await until(handle, ended, options);
  if (serves(state)) return state;
  throw whyNot(state, `${node} is still out of service`);
}

function whyNot(state: RunState, what: string): RollgateError {
  const failure = failedWith(state) ?? state.cause;
  const left = state.leftUndone.map((l) => `; ${l.what}: ${l.command}`).join('');
  return new RollgateError(
    failure && isErrorCode(failure.code) ? failure.code : 'STUCK',
    `${what}: ${failure?.message ?? `the run status is ${outcomeOf(state)}`}${left}`,
    failure?.remedy ?? `Check the run with: rollgate status ${state.run.cluster}`,
  );
}

/** The state in which it holds, or with which the run has ended. Workers and a Temporal that are away are waited for. */
async function until(
  handle: RunHandle,
  holds: (state: RunState) => boolean,
  { signal, timeoutMs = Infinity }: WaitOptions = {},
): Promise<RunState> {
  const deadline = performance.now() + timeoutMs;
  const read = (): Promise<RunState | undefined> => {
    signal?.throwIfAborted();
    return handle.status().catch((error: unknown) => {
      if (error instanceof RollgateError && error.retryable) return undefined;
      throw error;
    });
  };
  const isDone = (s: RunState | undefined): boolean => s !== undefined && (isOver(s) || holds(s));
  const state = await poll(read, isDone, { pollMs: 200, timeoutMs }, { signal });
  // A run reports its outcome before its workflow closes, and the next run cannot start until then.
  if (state && isOver(state))
    return handle.wait({ signal, timeoutMs: Math.max(0, deadline - performance.now()) });
  if (state && holds(state)) return state;
  throw new RollgateError(
    'WAIT_TIMED_OUT',
    `timed out after ${timeoutMs / 1000} s waiting for ${handle.workflowId}`,
    `The run continues in the background. Repeat the command to keep waiting, or use: rollgate watch ${handle.cluster}`,
  );
}
