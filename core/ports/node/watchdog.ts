import type { EffectContext } from '../context.js';

/** Manages timers on the host that undo a temporary change if no worker cancels them. */
export interface NodeWatchdog {
  /**
   * Arms a watchdog, which is a timer on the host. Unless the timer is canceled before it expires, it runs
   * the given action as the node's operating system user. Calling this method again resets the timer.
   *
   * @returns `false` if the watchdog's action is currently running.
   * @throws `HOST_UNKNOWN`.
   */
  arm(errand: Errand, ctx: EffectContext): Promise<boolean>;
  /**
   * Cancels a watchdog if it has not fired yet. This method is idempotent.
   *
   * @returns `false` if the watchdog's action is currently running.
   */
  cancel(name: string, ctx: EffectContext): Promise<boolean>;
}

/**
 * What a machine does by itself when nobody has called it off in time: our processes, their host and the network between
 * may all be gone by then.
 */
export interface Errand {
  /** Letters, digits, dots and dashes; there is one errand of a name for each user of a machine. */
  readonly name: string;
  /** From now on, by the machine's own clock. */
  readonly afterMs: number;
  /** For a POSIX shell; `$1`, `$2` ... are `args`. It runs once, and may take its time. */
  readonly script: string;
  readonly args: readonly string[];
}
