import type { ClusterSpec } from '../../core/index.js';

/** Authenticates facts that a worker has established, so that they can pass through untrusted workflow code. */
export interface Sealer {
  /** Returns a token that contains `value`. The value is not encrypted. */
  seal(purpose: string, value: unknown): string;
  /** Returns the value in a token, or undefined unless a worker with the same key sealed it for this purpose. */
  unseal(purpose: string, token: unknown): unknown;
}

/** An activity call whose hosts, commands and secret references are all in the inventory. */
export interface GuardedCall {
  readonly activity: string;
  readonly input: Readonly<Record<string, unknown>>;
  /** The trusted definitions of the clusters in the input, as of the start of the run. */
  readonly clusters: readonly ClusterSpec[];
  /** Identifies the calling workflow according to the Temporal server. The result is cached. */
  caller(): Promise<{ readonly workflowId: string; readonly firstRunId: string }>;
  readonly sealer: Sealer;
}
