import type { EffectContext } from '../context.js';

/** Manages timers on the host that undo a temporary change if no worker cancels them. */
export interface NodeWatchdog {
  /**
   * Arms a watchdog. Unless it is canceled before it expires, it runs the given action as the node's
   * operating system user. Calling this method again resets the timer.
   *
   * @returns `false` if the watchdog's action is currently running.
   * @throws `HOST_UNKNOWN`.
   */
  arm(watchdog: Watchdog, ctx: EffectContext): Promise<boolean>;
  /**
   * Cancels a watchdog if it has not fired yet. This method is idempotent.
   *
   * @returns `false` if the watchdog's action is currently running.
   */
  cancel(name: string, ctx: EffectContext): Promise<boolean>;
}

/**
 * A script that the host runs unless it is canceled in time. It runs even if all workers or the network have
 * failed.
 */
export interface Watchdog {
  /** A name of letters, digits, dots and hyphens that is unique per host and operating system user. */
  readonly name: string;
  /** The delay until the script runs, measured on the host. */
  readonly afterMs: number;
  /**
   * A POSIX shell script that receives `args` as its positional parameters. It runs once and may take a long
   * time.
   */
  readonly script: string;
  readonly args: readonly string[];
}
