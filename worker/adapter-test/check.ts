import type { Trial } from './trial.js';

export type Finding =
  /** `not-put-back`: something is otherwise than before, and needs nothing done. */
  | { readonly kind: 'holds' | 'not-offered' | 'not-tried' | 'not-put-back'; readonly seen: string }
  /** `blocked`: it should have been tried, and the cluster was not fit for it. */
  | { readonly kind: 'fails' | 'blocked'; readonly seen: string; readonly remedy: string };

export interface Check {
  /** A plain word, for scripts. */
  readonly name: string;
  /** What holds where it passes. */
  readonly claim: string;
  /** What it does to nodes; absent: nothing that clients would notice. */
  readonly breaks?: string;
  readonly run: (trial: Trial) => Promise<Finding>;
}

export const holds = (seen: string): Finding => ({ kind: 'holds', seen });
export const fails = (seen: string, remedy: string): Finding => ({ kind: 'fails', seen, remedy });
export const notOffered = (seen: string): Finding => ({ kind: 'not-offered', seen });
export const notTried = (seen: string): Finding => ({ kind: 'not-tried', seen });

/** The cluster is not as a check needs it, which says nothing about the adapter. */
export class Unfit extends Error {
  override readonly name = 'Unfit';
  constructor(
    message: string,
    readonly remedy: string,
  ) {
    super(message);
  }
}
