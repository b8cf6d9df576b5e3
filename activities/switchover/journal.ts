import type { NodeChange, NodeId, ReconcileResult } from '../../core/index.js';

/** The journal is updated in place, so that it can be reported even if the attempt throws. */
export interface Journal {
  readonly did: NodeChange[];
  /** When the old primary stopped accepting writes, and its final replication position. */
  fenced?: ReconcileResult['fenced'];
  promotedAt?: string;
  /** The longest time for which the proxy paused the clients. */
  clientsWaitedMs?: number;
}

/** The workflow receives events only when the activity returns, so each event carries its own time. */
export function recordEvent(journal: Journal, node: NodeId, text: string): void {
  journal.did.push({ node, text, isSentence: true, at: new Date().toISOString() });
}

export const timestamped = (changes: readonly NodeChange[] = []): NodeChange[] =>
  changes.map((change) => ({ ...change, at: change.at ?? new Date().toISOString() }));

export const reportOf = ({ did, fenced, promotedAt, clientsWaitedMs }: Journal): ReconcileResult => ({
  did,
  ...(fenced && { fenced }),
  ...(promotedAt !== undefined && { promotedAt }),
  ...(clientsWaitedMs !== undefined && { clientsWaitedMs }),
});
