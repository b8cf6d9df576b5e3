import type { Identities } from '../identity.js';
import type { SecretRef } from '../spec.js';

/** What every effect is given by the activity that runs it. */
export interface EffectContext {
  /** Aborted when the activity is cancelled or the worker shuts down. */
  readonly signal: AbortSignal;
  /** Tell Temporal that the effect is alive, with what it sees; cheap, may be called at every poll. */
  heartbeat(details?: unknown): void;
  /** What the attempt before this one told last, when that one died. */
  readonly resumed?: unknown;
  /** How long earlier attempts of this effect have taken, ms, by one clock, whatever those of the workers say. */
  readonly spentMs?: number;
  /**
   * How far the clock of this worker is ahead of Temporal's, ms: times that a workflow has noted are later by this here.
   * It counts the time until a worker took the effect as well, so that nothing seems longer ago than it is.
   */
  readonly clockAheadMs?: number;
  /**
   * Of an effect that changes something: when this attempt was handed out, ms by Temporal's clock. It only grows, so that
   * a node can refuse one that comes late. Absent: nothing is compared.
   */
  readonly token?: number;
  /** The identities that the run has pinned. Absent while planning, and in runs that 0.1.0 has prepared. */
  readonly identities?: Identities | undefined;
  /** Write an error that does not fail the activity to the worker log. */
  warn?(message: string): void;
  /** Unique for a run; names scratch objects, journals and canaries. */
  readonly runId: string;
}

/** Resolves references inside activities and the probe; nothing else ever sees a value. */
export interface SecretResolver {
  /** @throws SECRET_UNRESOLVED naming the reference, never a value */
  resolve(ref: SecretRef): Promise<string>;
  /** Replace every value resolved so far by `[secret]`: for error messages and logs. */
  redact(text: string): string;
}
