import type { Trial } from './trial.js';

export type Finding =
  /** `not-put-back`: the cluster differs from its original state, but no action is required. */
  | { readonly kind: 'holds' | 'not-offered' | 'not-tried' | 'not-put-back'; readonly seen: string }
  /** `blocked`: the check could not run because the cluster did not meet its preconditions. */
  | { readonly kind: 'fails' | 'blocked'; readonly seen: string; readonly remedy: string };

export interface Check {
  /** A stable identifier for use in scripts. */
  readonly name: string;
  /** The property that the check verifies. */
  readonly claim: string;
  /** What it does to nodes; absent: nothing that clients would notice. */
  readonly breaks?: string;
  readonly run: (trial: Trial) => Promise<Finding>;
}

export const holds = (seen: string): Finding => ({ kind: 'holds', seen });
export const fails = (seen: string, remedy: string): Finding => ({ kind: 'fails', seen, remedy });
export const notOffered = (seen: string): Finding => ({ kind: 'not-offered', seen });
export const notTried = (seen: string): Finding => ({ kind: 'not-tried', seen });

/** Fails the current check from inside a helper function. */
export class CheckFailure extends Error {
  constructor(
    message: string,
    readonly remedy: string,
  ) {
    super(message);
  }
}
