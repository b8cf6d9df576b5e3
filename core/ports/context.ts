import type { Identities } from '../identity.js';
import type { SecretRef } from '../spec.js';
import type { Measurement } from '../run/progress.js';

/** The context that a Temporal activity passes to every operation on a system, host or proxy. */
export interface EffectContext {
  /** Aborted when the activity is canceled or the worker shuts down. */
  readonly signal: AbortSignal;
  /** Sends a Temporal heartbeat with optional progress details. It is cheap enough to call on every poll. */
  heartbeat(details?: unknown): void;
  /**
   * Reports the progress of the running copies or comparisons of a cluster growth, storage change or standby start.
   * Call it every few seconds, and with an empty list when they have ended.
   */
  progress?(measurements: readonly Measurement[]): void;
  /** The last heartbeat details of the previous attempt, if this attempt is a retry. */
  readonly resumed?: unknown;
  /**
   * The time spent in earlier attempts. It is measured on one clock, so worker clock skew does not affect it.
   */
  readonly spentMs?: number;
  /**
   * How far this worker's clock is ahead of Temporal's. Add it to a workflow timestamp to get the local time.
   * The value includes the dispatch delay, so elapsed times are never overestimated.
   */
  readonly clockAheadMs?: number;
  /**
   * The fencing token of an activity that makes changes, which is the time at which Temporal dispatched this
   * attempt, in milliseconds. Nodes reject tokens older than the latest one. If it is omitted, no check is
   * made.
   */
  readonly token?: number;
  /**
   * The host and server identifiers that the run recorded for each node, so that a floating address cannot
   * redirect a change to another node. Absent while planning, and in runs that 0.1.0 has prepared.
   */
  readonly identities?: Identities | undefined;
  /** Called by a host that finds the run revoked. The activity then fails with this error. */
  onRevoked?(error: Error): void;
  /** Called by a host that has seen a newer fencing token. The attempt then fails with this error. */
  readonly onSuperseded?: ((error: Error) => void) | undefined;
  /** Writes an error that does not fail the activity to the worker log. */
  warn?(message: string): void;
  /** Lists a check that reached no result as not verified in the plan. Absent outside a plan. */
  reportUnverified?(what: string, reason: string): void;
  /** The Temporal workflow execution that scheduled the activity. Absent outside a workflow. */
  readonly execution?: { readonly namespace: string; readonly workflowId: string; readonly runId: string };
  /** The unique ID of the run, which is used to name its test tables or keys, journals and canary writes. */
  readonly runId: string;
}

/** Resolves secret references. Only activities and the write probe have access to secret values. */
export interface SecretResolver {
  /**
   * Returns the secret's value.
   * @throws `SECRET_UNRESOLVED`, with the reference but never a value.
   */
  resolve(ref: SecretRef): Promise<string>;
  /** Replaces every value resolved so far with `[secret]`, for error messages and logs. */
  redact(text: string): string;
}
