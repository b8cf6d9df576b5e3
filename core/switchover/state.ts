import type { RollgateError } from '../errors.js';
import type { Fence } from '../kinds/major-upgrade/migration.js';
import type { ReconcileResult, ReconcileInput } from '../run/activities.js';
import type { NodeId } from '../view.js';
import type { SwitchoverFailure } from './failures.js';
import type { Move, NodeState, SwitchoverStep } from './next-step.js';

/** The fixed parameters of one attempt of the `settlePrimary` activity. */
export interface Attempt extends Omit<ReconcileInput, 'cluster' | 'group'> {
  /** The time after which Temporal abandons the attempt. */
  readonly timeoutMs: number;
  /** The time used by earlier attempts, which counts against the switchover deadline. */
  readonly earlierAttemptsMs: number;
  /** Whether this worker took over from an unresponsive one. It may only complete a switchover. */
  readonly isBackupWorker: boolean;
  /** Whether the router can pause clients. If it cannot, the attempt never starts a failback. */
  readonly canPauseClients: boolean;
}

/** The decision made from one observation. Its properties are part of the heartbeat details. */
export type Step =
  | SwitchoverStep
  /** Route clients to the primary, and resume them if they are paused. */
  | { readonly kind: 'release'; readonly node: NodeId }
  /** Ask the cluster manager, such as Patroni, to perform the whole switchover. */
  | { readonly kind: 'handover'; readonly node: NodeId; readonly from: NodeId; readonly epoch: number };
export type StepOf<Kind extends Step['kind']> = Extract<Step, { kind: Kind }>;

/** The heartbeat details. Retries and clients of other releases read them, so the names cannot change. */
export type SwitchoverProgress = Step & {
  /** See {@link SwitchoverState.blocker}. */
  readonly waitingFor?: string;
  /** See {@link SwitchoverState.candidateBlocker}. */
  readonly waitedFor?: string;
  /** See {@link SwitchoverState.failure}. */
  readonly refused?: SwitchoverFailure;
  /** See {@link SwitchoverState.failback}. */
  readonly back?: Move;
};

/**
 * The state of one attempt. All times are milliseconds since the attempt started.
 *
 *   `failure`  `failback`  `goal` of the next round
 *   unset      unset       `attempt.move` until its deadline, then none
 *   set        unset       none
 *   set        set         `failback`
 */
export interface SwitchoverState {
  readonly attempt: Attempt;
  readonly phase:
    | { readonly kind: 'observing' | 'releasing' | 'sleeping' | 'finished' }
    | { readonly kind: 'preparing'; readonly step: StepOf<'fence'> }
    | { readonly kind: 'acting'; readonly step: Step };
  /** The time of the latest event. */
  readonly now: number;
  /** The latest observation. */
  readonly nodes: readonly NodeState[];
  /** Node states that the next observation can reuse, which saves round trips while writes are blocked. */
  readonly cachedNodes: readonly NodeState[];

  /** The switchover being pursued. Without one, the attempt only restores a primary and its replicas. */
  readonly goal?: Move;
  /** Why the requested switchover was given up. */
  readonly failure?: SwitchoverFailure;
  /** The switchover back to the previous primary, after the router rejected the new one. */
  readonly failback?: Move;

  /** The result of this attempt's latest `fence` step, if that step succeeded. */
  readonly ownFence?: { readonly fence: Fence; readonly at: number; readonly promotionRequested: boolean };
  /** The first fence that was observed, regardless of which attempt established it. */
  readonly observedFence?: ReconcileResult['fenced'];
  /**
   * Whether a promotion or handover has succeeded since the latest fence, which ends the short observation
   * timeouts that apply while writes are blocked.
   */
  readonly hasPromoted: boolean;
  /** When a node was last observed to accept writes, or 0 if none was. */
  readonly primarySeenAt: number;
  /** When this attempt first asked the primary to stop, or found it stopping. A failback resets it. */
  readonly stopRequestedAt?: number;

  /** The latest error or reason to wait. A successful step clears it. */
  readonly blocker?: string;
  /** The latest reason to wait while there was a goal. */
  readonly candidateBlocker?: string;
  /** The latest error from a fence, promotion or handover. */
  readonly switchoverError?: string;

  /** The consecutive observations in which no candidate responded, and the time of the one before them. */
  readonly candidateSilence: { readonly checks: number; readonly since: number };
  /** The number of consecutive observations that were too slow for the remaining time. */
  readonly slowChecks: number;
  /**
   * The number of failed `resume` commands. At the limit, the reducer sets
   * `GroupSituation.primaryCannotStart`.
   */
  readonly failedPrimaryStarts: number;
  /** The number of failed attempts to pause clients. Each one doubles the delay before the next. */
  readonly failedClientPauses: number;
  /**
   * When the router first rejected the primary in a `release` step. The delay before a failback counts from
   * this time.
   */
  readonly routerRejectedAt?: number;
}

export type NodeCommand = { readonly timeoutMs: number } & (
  | StepOf<'fence' | 'handover' | 'abandon' | 'revive' | 'resume' | 'restrain' | 'rejoin'>
  /** If `fence` is absent, it must first be read from the previous primary's host. */
  | (StepOf<'promote'> & { readonly fence?: Fence })
  | { readonly kind: 'recover'; readonly node: NodeId }
);

/**
 * A command that changes the cluster or its routing, and whose failure the reducer handles. `prepare` does
 * the slow work before the fence, and `clean-up` removes leftovers such as unused replication slots.
 */
export type ChangeCommand =
  | NodeCommand
  | StepOf<'release'>
  | { readonly kind: 'prepare'; readonly node: NodeId; readonly candidate: NodeId }
  | { readonly kind: 'clean-up'; readonly primary: NodeId; readonly replicas: readonly NodeId[] };

/**
 * `refused` is why the switchover failed. If `waiting` gives a blocker, the workflow calls the activity
 * again.
 */
export type SwitchoverOutcome = Pick<ReconcileResult, 'primary' | 'epoch' | 'refused' | 'waiting'>;

/** In `observe`, `quick` selects short timeouts, and `known` lists the node states that can be reused. */
export type SwitchoverCommand =
  | ChangeCommand
  | { readonly kind: 'observe'; readonly quick: boolean; readonly known: readonly NodeState[] }
  | { readonly kind: 'sleep'; readonly ms: number }
  | { readonly kind: 'finish'; readonly outcome: SwitchoverOutcome };

export interface Observation {
  readonly kind: 'observed';
  readonly nodes: readonly NodeState[];
  /** Whether this attempt has paused the clients. */
  readonly clientsPaused: boolean;
  /** Whether this attempt has routed the clients to the observed primary, or they need no routing. */
  readonly clientsOnPrimary: boolean;
  /** Whether the cluster manager performs switchovers. */
  readonly usesHandover: boolean;
}

export interface CommandResult {
  readonly kind: 'completed';
  /** Absent if the command succeeded. */
  readonly error?: RollgateError;
  /** The result of a successful `fence` command. */
  readonly fence?: Fence;
  /** When a `fence` command asked the primary to stop, even if the command then failed. */
  readonly stopRequestedAt?: number;
}

export type SwitchoverEvent = (Observation | CommandResult) & { readonly now: number };

export interface Transition {
  readonly state: SwitchoverState;
  readonly command: SwitchoverCommand;
  /** The heartbeat to send before executing the command. */
  readonly progress?: SwitchoverProgress;
}
