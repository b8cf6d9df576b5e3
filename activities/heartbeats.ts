import type { Context } from '@temporalio/activity';
import { idleHeartbeatTimeoutMs } from '../core/run/idle.js';
import { watchCancellation } from './watch-cancellation.js';

/** This interval must be well below the shortest heartbeat timeout. */
const defaultIntervalMs = 250;
/** The three monitors of a waiting run send 3.3 heartbeats a minute. A late heartbeat only restarts its monitor. */
const idleIntervalMs = 0.9 * idleHeartbeatTimeoutMs;

interface Heartbeats {
  /** Sets the details. An idle activity sends only its first details immediately. */
  readonly report: (details?: unknown) => void;
  /** Sends any details that are still unsent, so that a retry can resume from them. */
  flush(): void;
  stop(): void;
}

/** Sends the heartbeats of an activity. An idle activity (see `idleHeartbeatTimeoutMs`) ignores `intervalMs`. */
export function startHeartbeats(context: Context, intervalMs = defaultIntervalMs): Heartbeats {
  const isIdle = context.info.heartbeatTimeoutMs === idleHeartbeatTimeoutMs;
  let details: unknown = context.info.heartbeatDetails;
  let sent = details;
  let hasReported = false;
  const send = (): void => {
    sent = details;
    context.heartbeat(details);
  };
  const timer = setInterval(send, isIdle ? idleIntervalMs : intervalMs);
  // Temporal delivers a cancellation only in its response to a heartbeat.
  const stopWatching = isIdle ? watchCancellation(context, send) : undefined;
  return {
    report(latest) {
      details = latest;
      if (isIdle && (hasReported || latest === undefined)) return;
      hasReported = true;
      send();
    },
    flush() {
      if (sent !== details && !context.cancellationSignal.aborted) send();
    },
    stop() {
      clearInterval(timer);
      stopWatching?.();
    },
  };
}
