import type { Context } from '@temporalio/activity';
import { idleHeartbeatTimeoutMs } from '../core/run/idle.js';
import { watchCancellation } from './watch-cancellation.js';
import {
  asStale,
  currentForMs,
  dataActivities,
  type DataProgress,
  progressText,
} from '../core/run/progress.js';

/** This interval must be well below the shortest heartbeat timeout. */
const defaultIntervalMs = 250;
/** The three monitors of a waiting run send 3.3 heartbeats a minute. A late heartbeat only restarts its monitor. */
const idleIntervalMs = 0.9 * idleHeartbeatTimeoutMs;
/** An idle activity that lasts this long shows its details in the Temporal UI before its first regular heartbeat. */
const firstDetailsMs = 3000;
/** A copy and its monitor can run for days. Their heartbeats slow down to this interval, within a timeout of 5 s. */
const slowIntervalMs = 2000;
const slowAfterMs = 30_000;
const slowingActivities = [...dataActivities, 'watchWriters'];

interface Heartbeats {
  /** Sets the details. An idle activity keeps them for its next heartbeat. */
  readonly report: (details?: unknown) => void;
  /** Adds progress to the details of the following heartbeats. */
  readonly setProgress: (progress: readonly DataProgress[]) => void;
  /** Sends any details that are still unsent, so that a retry can resume from them. */
  flush(): void;
  stop(): void;
}

/** The Temporal UI displays `progress`, and clients read `dataProgress`. */
function progressDetails(measured: readonly DataProgress[]) {
  const dataProgress = measured.map((p) => (Date.now() - Date.parse(p.at) > currentForMs ? asStale(p) : p));
  return { progress: dataProgress.map((p) => progressText(p)), dataProgress };
}

/** Sends the heartbeats of an activity. An idle activity (see `idleHeartbeatTimeoutMs`) ignores `intervalMs`. */
export function startHeartbeats(context: Context, intervalMs = defaultIntervalMs): Heartbeats {
  const isIdle = context.info.heartbeatTimeoutMs === idleHeartbeatTimeoutMs;
  let details: unknown = context.info.heartbeatDetails;
  let sent = details;
  let sentAt = performance.now();
  const slowFrom = slowingActivities.includes(context.info.activityType) ? sentAt + slowAfterMs : Infinity;
  let progress = (details as { dataProgress?: readonly DataProgress[] } | undefined)?.dataProgress?.map(
    asStale,
  );
  const send = (): void => {
    sent = details;
    sentAt = performance.now();
    context.heartbeat(progress ? Object.assign({}, details, progressDetails(progress)) : details);
  };
  const sendIfDue = (): void => {
    if (sentAt < slowFrom || performance.now() - sentAt >= slowIntervalMs) send();
  };
  const flush = (): void => {
    if (sent !== details && !context.cancellationSignal.aborted) send();
  };
  const firstDetails = setTimeout(flush, firstDetailsMs);
  const timer = setInterval(sendIfDue, isIdle ? idleIntervalMs : intervalMs);
  // Temporal delivers a cancellation only in its response to a heartbeat.
  const stopWatching = isIdle ? watchCancellation(context, send) : undefined;
  return {
    report(latest) {
      details = latest;
      if (!isIdle) sendIfDue();
    },
    setProgress(latest) {
      progress = [...latest];
    },
    flush,
    stop() {
      clearTimeout(firstDetails);
      clearInterval(timer);
      stopWatching?.();
    },
  };
}
