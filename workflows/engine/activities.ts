import { ActivityCancellationType, type ActivityOptions, proxyActivities } from '@temporalio/workflow';
import type { Activities } from '../../core/run/activities.js';

/**
 * Activities wait for their own end when they are cancelled, except those that only look: a compensation must
 * never start while the step it undoes is still running.
 */
const base: ActivityOptions = {
  cancellationType: ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
  retry: { initialInterval: 200, backoffCoefficient: 2, maximumInterval: 3000, maximumAttempts: 8 },
};

const ordinary = proxyActivities<Activities>({ ...base, startToCloseTimeout: '15m', heartbeatTimeout: '3s' });

/** No client waits for a plan, so a busy worker gets more time before it counts as dead. */
const planning = proxyActivities<Activities>({
  ...base,
  startToCloseTimeout: '15m',
  heartbeatTimeout: '20s',
});

/** While no node can take writes, a dead worker is noticed as soon as is safe. */
const urgent = proxyActivities<Activities>({
  ...base,
  startToCloseTimeout: '5m',
  heartbeatTimeout: '1500ms',
  retry: { ...base.retry, initialInterval: 50, maximumInterval: 500, maximumAttempts: 12 },
});

/** Activities that must not be given up soon: the old primary is down, and no other node takes its place. */
const patient = proxyActivities<Activities>({
  ...base,
  startToCloseTimeout: '5m',
  heartbeatTimeout: '1500ms',
  retry: { ...base.retry, initialInterval: 50, maximumAttempts: 100 },
});

/** Activities that take as long as there is data, and survive a network that is away for minutes. */
const long = proxyActivities<Activities>({
  ...base,
  startToCloseTimeout: '7d',
  heartbeatTimeout: '5s',
  retry: { ...base.retry, maximumAttempts: 60 },
});

/** Looks that are not waited for once nobody wants to know the answer. */
const glancing = proxyActivities<Activities>({
  ...base,
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  startToCloseTimeout: '2m',
  heartbeatTimeout: '30s',
  retry: { ...base.retry, maximumAttempts: 3 },
});

/** Watches that go on until they are cancelled. */
const watching = proxyActivities<Activities>({
  ...base,
  cancellationType: ActivityCancellationType.TRY_CANCEL,
  startToCloseTimeout: '7d',
  heartbeatTimeout: '5s',
  retry: { ...base.retry, maximumAttempts: Infinity },
});

type Name = keyof Activities;

type Call = <N extends Name>(
  name: N,
  /** The text that the Temporal UI shows beside the call. */
  summary: string,
  input: Parameters<Activities[N]>[0],
) => ReturnType<Activities[N]>;

interface Callable {
  executeWithOptions(options: ActivityOptions, args: readonly unknown[]): unknown;
}

const by =
  (proxies: typeof ordinary): Call =>
  (name, summary, input) => {
    // One call site for all activities: the union of their signatures is wider than TypeScript can pair up.
    const activity = proxies[name] as Callable;
    return activity.executeWithOptions({ summary }, [input]) as ReturnType<Activities[typeof name]>;
  };

/** Call an activity. */
export const act = by(ordinary);
/** Call an activity that makes a plan. */
export const actToPlan = by(planning);
/** Call an activity with the shortest safe heartbeat timeout: between fence and release. */
export const actUrgently = by(urgent);
/** Call an urgent activity that is tried again for minutes. */
export const actPatiently = by(patient);
/** Call an activity that takes as long as there is data. */
export const actLong = by(long);
/** Call a look that is given up at once when it is cancelled. */
export const glance = by(glancing);
/** Call a watch that goes on until it is cancelled. */
export const watch = by(watching);
