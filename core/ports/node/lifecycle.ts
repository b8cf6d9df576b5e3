import type { ArtifactSpec } from '../../spec.js';
import type { Obstacle } from '../../view.js';
import type { EffectContext } from '../context.js';

/** Observes, starts and stops the server process of one node. */
export interface NodeLifecycle {
  /**
   * Set to `true` if nodes start with their existing service configuration, such as a systemd unit. If
   * omitted, nodes start with the command line that `DataSystem.launch` returns.
   */
  readonly usesServiceConfig?: true;
  /** Returns the status of the node's server process. */
  status(launch: LaunchSpec, ctx: EffectContext): Promise<HostStatus>;
  /**
   * Starts the installed version, detached from the worker, unless it is already running. The promise
   * resolves when the process is running. Health checks are the responsibility of the `DataSystem`.
   *
   * @throws `HOST_START_FAILED`, with the last lines of the server log, or `HOST_UNKNOWN`.
   */
  start(launch: LaunchSpec, ctx: EffectContext): Promise<void>;
  /**
   * Requests a shutdown and waits for the server process to exit. This method never escalates to `SIGKILL`.
   *
   * @param options.enough A callback that is polled during the shutdown. If it resolves to `true`, the method
   * returns without waiting for the process to exit.
   * @param options.wholly If `true`, the method also stops the supervisor of the server process, even if the
   * server was not running.
   * @throws `HOST_STOP_TIMED_OUT` or `HOST_UNKNOWN`.
   */
  stop(
    launch: LaunchSpec,
    options: { timeoutMs: number; pollMs: number; enough?: () => Promise<boolean>; wholly?: true },
    ctx: EffectContext,
  ): Promise<void>;
  /**
   * Returns the command and environment that the node's service will use at its next start. If the method is
   * omitted or returns `undefined`, rollgate relies on the running process for this information.
   *
   * @throws `HOST_UNKNOWN`.
   */
  nextStart?(ctx: EffectContext): Promise<NextStart | undefined>;
  /**
   * Returns an identifier that survives reboots and distinguishes this host from all others, including its
   * clones. After the identifier is recorded in `EffectContext.identities`, any call that reaches a different
   * host throws `IDENTITY_CHANGED` without making changes.
   *
   * @returns The identifier, or `undefined` if the host has no stable identity.
   */
  identify?(ctx: EffectContext): Promise<string | undefined>;
  /**
   * Returns the host conditions that block a run, such as another service that could restart the node.
   * Problems with the node itself are not included.
   */
  preflight?(
    launch: LaunchSpec,
    artifacts: Readonly<Record<string, ArtifactSpec>>,
    ctx: EffectContext,
  ): Promise<readonly Obstacle[]>;
}

/** How the process of a node is run: pure data from the system. Argument vectors only, never a shell. */
export interface LaunchSpec {
  /** Relative to the installed artifact, e.g. `bin/postgres`. */
  readonly executable: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** With these it prints its version and ends, so that it can be tried. Absent: there are none. */
  readonly versionArgs?: readonly string[];
  /** Signal that stops the process cleanly. */
  readonly stopSignal: 'SIGINT' | 'SIGTERM' | 'SIGQUIT';
  /**
   * A file below the data directory whose first line is the pid, written by the program itself
   * (PostgreSQL: `postmaster.pid`). Lets a process that others started be adopted.
   */
  readonly pidFile?: string;
  /** Text that `pidFile` has once the program takes clients: its start is not watched any longer then. */
  readonly readyMark?: string;
  /** A file below the data directory that the program writes anew whenever it is started, by whomever. */
  readonly startFile?: string;
  /**
   * The service runs a program that starts and stops this one as it sees fit, such as Patroni. `active`: the node is stopped
   * and started by it. `idle`: it leaves the node alone now, and goes on; a signal to the process is all there is.
   */
  readonly supervisor?: 'active' | 'idle';
}

export type HostStatus =
  | {
      readonly kind: 'running';
      readonly pid: number;
      readonly startedAt: string;
      /** As installed, where the host can tell it at no cost. */
      readonly version?: string | undefined;
    }
  | {
      readonly kind: 'stopped';
      readonly version?: string | undefined;
      /** Rollgate has stopped it, and not started it since. */
      readonly ours: boolean;
    }
  | { readonly kind: 'unknown'; readonly reason: string };

/** What the service of a node gives its program when it starts it again. */
export interface NextStart {
  /** The program and its arguments; a word that holds spaces is not told from several. */
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Files with more of its environment, which may not be read; without `changedAt` it is not seen when they were changed. */
  readonly unread: readonly { readonly path: string; readonly changedAt?: string }[];
  /** It is started whenever its machine is. */
  readonly isAtBoot?: true;
}
