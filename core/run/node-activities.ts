import type { StorageViews } from '../kinds/storage-change/run.js';
import type { Plan } from '../plan/plan.js';
import type { Joining, WantedGrowth } from '../ports/growth.js';
import type { ChangingNode, StorageComparison, WhichStorage } from '../ports/storage.js';
import type { ClusterGrowthSpec, ClusterSpec, StorageChangeSpec } from '../spec.js';
import type { NodeId, Position } from '../view.js';

/* The activities of a growth and of a change of storage; the ports say what each means. */

export interface OfRun {
  readonly cluster: ClusterSpec;
  readonly runId: string;
}

/** `resumeHint` is written beside the data. */
export interface JoiningNode {
  readonly joining: Joining;
  readonly how: 'add' | 'rebuild';
  readonly stopMs: number;
  readonly resumeHint: string;
}

type OfJoiner = OfRun & JoiningNode;
type OfStorage = OfRun & { readonly of: ChangingNode };

export interface NodeReadingActivities {
  makeGrowthPlan(input: OfRun & { growth: ClusterGrowthSpec }): Promise<Plan>;
  makeStoragePlan(input: OfRun & { storageChange: StorageChangeSpec }): Promise<Plan>;
  /** These three try again, directly before a step, what its plan has tried, and throw what would fail. */
  rehearseRestart(input: OfRun & { node: NodeId; version: string }): Promise<void>;
  rehearseGrowth(input: OfRun & { wanted: Omit<WantedGrowth, 'begun'> }): Promise<void>;
  rehearseStorage(input: OfStorage): Promise<void>;
  observeStorage(input: OfRun & { nodes: readonly ChangingNode[] }): Promise<StorageViews>;
  readWire(input: OfRun & { node: NodeId }): Promise<string>;
}

/** Those of a growth go on from the checkpoint beside the node's data, and leave the next one. */
export interface NodeChangingActivities {
  /** Leave the node stopped and without data. `kept`: where that is now. */
  clearNode(input: OfJoiner): Promise<{ readonly kept?: string }>;
  fillNode(input: OfJoiner): Promise<void>;
  /** `hasCaughtUp`: that was seen before, and it may have its vote already. */
  startJoiner(input: OfJoiner): Promise<{ readonly hasCaughtUp: boolean }>;
  admitNode(input: OfJoiner): Promise<void>;
  /** Take out a node that was added, or is half made. `isOut`: it is no member afterwards. */
  withdrawNode(input: OfJoiner): Promise<{ readonly isOut: boolean; readonly kept?: string }>;
  /** Every node has been restarted since these have joined. */
  noteProven(input: OfRun & { nodes: readonly NodeId[] }): Promise<void>;

  exportStorage(input: OfStorage): Promise<Position>;
  makeStorage(input: OfStorage & { at: Position }): Promise<void>;
  /** It may hold the node at a position meanwhile. */
  compareStorage(input: OfStorage & { at?: Position }): Promise<StorageComparison>;
  feedStorage(input: OfStorage): Promise<void>;
  cutOverStorage(input: OfStorage & { use: WhichStorage }): Promise<void>;
  dropStorage(input: OfStorage & { which: WhichStorage }): Promise<void>;
}
