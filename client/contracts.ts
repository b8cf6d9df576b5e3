import type {
  FeatureLevelView,
  FencedSwitchover,
  NodeId,
  Position,
  SwitchoverRecord,
  TableDifference,
  TransferSwitchover,
} from '../core/index.js';

/** `rollgate/contracts` is the former name of `rollgate/core`. It also exports deprecated type names. */
export * from './core.js';

/** @deprecated Use {@link SwitchoverRecord}. */
export type HandoverRecord = SwitchoverRecord;
/** @deprecated Use {@link FencedSwitchover}. */
export type HandoverFacet = FencedSwitchover;
/** @deprecated Use {@link TransferSwitchover}. */
export type TransferFacet = TransferSwitchover;
/** @deprecated Use {@link FeatureLevelView}. */
export type LevelView = FeatureLevelView;
/** @deprecated Use {@link TableDifference}. Matching tables are now counted, but not listed. */
export type TableComparison = TableDifference;
/** @deprecated No API uses this type. */
export interface Applied {
  readonly node: NodeId;
  readonly position: Position;
}
/** @deprecated This list is empty because all document kinds are supported. */
export const laterKinds = [] as const;
