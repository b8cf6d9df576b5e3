import type { Context } from '@temporalio/activity';
import { idleHeartbeatTimeoutMs } from '../core/run/idle.js';
import { watchCancellation } from './watch-cancellation.js';

/** This interval must be well below the shortest heartbeat timeout. */
const defaultIntervalMs = 250;
/** The three monitors of a waiting run send 3.3 heartbeats a minute. A late heartbeat only restarts its monitor. */
const idleIntervalMs = 0.9 * idleHeartbeatTimeoutMs;
/** An idle activity that lasts this long shows its details in the Temporal UI before its first regular heartbeat. */
const firstDetailsMs = 3000;

interface Heartbeats {
  /** Sets the details. An idle activity keeps them for its next heartbeat. */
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
  const send = (): void => {
    sent = details;
    context.heartbeat(details);
  };
  const flush = (): void => {
    if (sent !== details && !context.cancellationSignal.aborted) send();
  };
  const firstDetails = setTimeout(flush, firstDetailsMs);
  const timer = setInterval(send, isIdle ? idleIntervalMs : intervalMs);
  // Temporal delivers a cancellation only in its response to a heartbeat.
  const stopWatching = isIdle ? watchCancellation(context, send) : undefined;
  return {
    report(latest) {
      details = latest;
      if (!isIdle) send();
    },
    flush,
    stop() {
      clearTimeout(firstDetails);
      clearInterval(timer);
      stopWatching?.();
    },
  };
}
