import type { GroupId, NodeId } from '../view.js';

/**
 * Anything of the user's that a run changes for a while. It enters the run's ledger with its former value
 * before it is taken, and leaves it when it has been given back.
 */
export interface BorrowedSetting {
  /** Unique in the run, e.g. `setting/pg-1/synchronous_standby_names`. */
  readonly id: string;
  readonly kind: 'setting' | 'routing' | 'scratch' | 'probe' | 'fence' | 'migration' | 'storage';
  readonly node?: NodeId;
  readonly name: string;
  /** `undefined`: it did not exist before. */
  readonly formerValue?: string;
  readonly value: string;
  /** The obstacle that the change brings, by the name that accepts it. */
  readonly opens?: string;
  /** ISO 8601. */
  readonly borrowedAt: string;
  /** The way in which an operator gives it back by hand. */
  readonly giveBack: string;
}

/** One pause in the stream of acknowledged operations. Times are ISO 8601. */
export interface Gap {
  readonly ms: number;
  readonly from: string;
  readonly to: string;
  /** Whose clients saw it, where each group has its own. */
  readonly group?: GroupId;
}

/** One second of the probe's record, for the report's timeline. */
export interface ProbeBucket {
  readonly at: string;
  readonly acknowledged: number;
  readonly failed: number;
  /** Longest pause between two acknowledgements that ended in this second, ms; with groups, of any one of them. */
  readonly longestGapMs: number;
}

/** Whether some order of all operations, each between its call and its reply, explains everything that was read. */
export interface Linearizability {
  /** `unchecked` says why in `reason`: it is no claim. */
  readonly verdict: 'linearizable' | 'violated' | 'unchecked';
  /** Writes and reads in the history; unknown outcomes are open-ended, failed reads are not in it. */
  readonly operations: number;
  readonly registers: number;
  readonly reason?: string;
}

/** What the clients of one replication group saw. Its gaps do not name it again. */
export interface GroupLedger {
  readonly id: GroupId;
  readonly writers: number;
  readonly acknowledged: number;
  readonly lost: number;
  readonly unknown: number;
  /** The longest, longest first: 3 to 20, the fewer the more groups there are. */
  readonly writeGaps: readonly Gap[];
  /** The longest one. */
  readonly readGaps: readonly Gap[];
  readonly longestWait?: Gap & { readonly client: string };
}

/** The record of the probe's writes, read back from the cluster at the end. */
export interface WriteLedger {
  readonly acknowledged: number;
  /** Acknowledged, but not in the cluster afterwards. More than 0 fails the run. */
  readonly lost: number;
  /** Sent, never answered: may or may not be there. */
  readonly unknown: number;
  /** Refused by the server, yet present afterwards. */
  readonly resurrected: number;
  /** Up to 100 keys of lost writes, for the search that must follow. */
  readonly lostKeys: readonly string[];
  /** When the first and the last of the lost writes were acknowledged, by the probe's clock. Absent: none is lost. */
  readonly lostBetween?: { readonly from: string; readonly to: string };
  /**
   * Longest pauses between acknowledged writes over all clients, longest first, at most 20. With `groups`, each is a
   * pause of one group, whatever the others did meanwhile.
   */
  readonly writeGaps: readonly Gap[];
  readonly readGaps: readonly Gap[];
  /** The longest wait of any one client, from its first attempt to the acknowledgement. */
  readonly longestWait?: Gap & { readonly client: string };
  readonly reads: number;
  readonly writers: number;
  /** In the order of the cluster's file. Absent: there is one, or the system's clients cannot keep to one. */
  readonly groups?: readonly GroupLedger[];
  readonly startedAt: string;
  readonly endedAt: string;
  /** When no probe was alive between its first start and its stop: nothing is known of clients then. */
  readonly unobserved?: readonly Gap[];
  /** Absent: the system's probe has no registers. */
  readonly linearizability?: Linearizability;
  /** At most 1000 seconds; longer runs are thinned by merging neighbours. */
  readonly buckets: readonly ProbeBucket[];
}

/** `14 in shard b, 2 in shard c`; empty when none is lost, or there are no groups. */
export const lostByGroup = (groups: readonly Pick<GroupLedger, 'id' | 'lost'>[] = []): string =>
  groups.flatMap(({ id, lost }) => (lost > 0 ? [`${lost} in shard ${id}`] : [])).join(', ');
