import type { WriteLedger } from '../run/ledger.js';
import type { ClusterSpec } from '../spec.js';
import type { GroupId } from '../view.js';
import type { EffectContext } from './context.js';

export type WriteOutcome =
  | { readonly kind: 'acknowledged' }
  /** The server rejected the write or never received it, so the write was not applied. */
  | { readonly kind: 'refused'; readonly reason: string }
  /** The write was sent but received no response, so it may or may not have been applied. */
  | { readonly kind: 'unknown'; readonly reason: string };

/**
 * A probe client with its own connection. Like an application, it locates the primary without help from the
 * run.
 */
export interface ProbeClient {
  /** Writes one key, without retrying. */
  write(key: ProbeKey, timeoutMs: number): Promise<WriteOutcome>;
  /**
   * Performs one small read and throws if it fails. If the system has registers, this is a linearizable read
   * that returns the last key written to `register`, if any.
   */
  read(timeoutMs: number, register: number): Promise<ProbeKey | undefined>;
  close(): Promise<void>;
}

/** The cumulative transaction counters of the server that accepts writes. */
export interface TransactionCounts {
  /** Identifies the server process. Counters with different values are not comparable. */
  readonly server: string;
  readonly all: number;
  readonly writing: number;
}

export interface TransactionCounter {
  /** Throws if no server accepts writes. */
  read(timeoutMs: number): Promise<TransactionCounts>;
  close(): void;
}

export interface ProbeKey {
  readonly runId: string;
  readonly writer: number;
  readonly seq: number;
}

/** Writes to and reads from the temporary table or keys that `ScratchFacet` creates. */
export interface ProbeFacet {
  /**
   * Returns the number of registers for the linearizability check, or `undefined` if there are none. Each
   * write atomically sets register `writer % registers` to its key.
   */
  registers?(cluster: ClusterSpec): Promise<number | undefined>;
  /**
   * Set if a client can address a single replication group. Each group then has its own writers, reader,
   * registers and gap measurements.
   */
  readonly byGroup?: true;
  /**
   * Creates a client.
   * @param options.also The other cluster of a major upgrade, to which writes may move. The client must then
   * be an ordinary one that the fence locks out.
   * @param options.group With `byGroup`, the only group that the client uses. The default is the first group.
   */
  connect(cluster: ClusterSpec, options: { name: string; also?: ClusterSpec; group?: GroupId }): ProbeClient;
  /** Creates the client from which the report derives the application's throughput. `also` is as in `connect`. */
  counter?(cluster: ClusterSpec, also?: ClusterSpec): TransactionCounter;
  /** Reads all of the run's keys from the primary of each group. */
  readBack(cluster: ClusterSpec, runId: string): AsyncIterable<ProbeKey>;
}

export interface ProbeOptions {
  readonly writers: number;
  /** The delay between two writes of one writer, in milliseconds. */
  readonly interval: number;
  /** The time in milliseconds after which the outcome of a write is recorded as unknown. */
  readonly timeout: number;
  /** The other cluster of a major upgrade, to which writes may move. */
  readonly also?: ClusterSpec;
  /** The location of the probe, if the run has started it before. */
  readonly place?: ProbeLocation;
}

/**
 * The location of a run's probe. Any worker on that host can take over the probe, regardless of its own
 * directory.
 */
export interface ProbeLocation {
  readonly host: string;
  /** The absolute path of the probe's directory. */
  readonly directory: string;
}

/** A replication group that does not acknowledge the probe's writes. */
export interface UnwritableGroup {
  /** Absent if the probe does not distinguish groups. */
  readonly group?: GroupId;
  /** The time at which the stall was first observed, in ISO 8601 format. It may have started earlier. */
  readonly since: string;
  /** The error of the last attempt, if it is known. */
  readonly reason?: string;
}

/**
 * Runs the probe as a separate process, so that measurement continues if the worker crashes. The probe
 * records each acknowledged write in a journal on its host before it sends the next one.
 */
export interface ProbeRunner {
  /** Starts the probe, or adopts the one that is already running for this run. */
  start(
    cluster: ClusterSpec,
    runId: string,
    options: ProbeOptions,
    ctx: EffectContext,
  ): Promise<ProbeLocation>;
  /** Stops the probe, if it is running, and waits until its journal is complete. */
  stop(runId: string, ctx: EffectContext, location?: ProbeLocation): Promise<void>;
  /**
   * Compares the journal with the data in the cluster.
   * @throws `PROBE_FAILED` if the journal is missing or unreadable.
   */
  ledger(
    cluster: ClusterSpec,
    runId: string,
    ctx: EffectContext,
    location?: ProbeLocation,
  ): Promise<WriteLedger>;
  /**
   * Returns the groups that have acknowledged no write for `forMs`, or `undefined` if the probe is not
   * running.
   * @throws `PROBE_FAILED` if the probe runs on another host.
   */
  stalled?(
    runId: string,
    location: ProbeLocation,
    forMs: number,
  ): Promise<readonly UnwritableGroup[] | undefined>;
  /**
   * Writes to each group until it acknowledges, and returns the groups that did not within `timeoutMs`. The scratch
   * objects must exist. The probe must not be running, because these writes would invalidate its history.
   */
  tryWrites?(
    cluster: ClusterSpec,
    timeoutMs: number,
    ctx: EffectContext,
  ): Promise<readonly UnwritableGroup[]>;
}
