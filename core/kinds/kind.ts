import type { PlanNode } from '../plan/plan.js';
import type { RunState } from '../run/state.js';
import type { RunFailure } from '../run/status.js';
import type { ViewBlock, ViewLine } from '../run/view-block.js';

/**
 * What only one kind of run says of itself. Engine, client, command line and report read it, and name no kind; how it is run
 * and undone is in its folder of `workflows/`.
 */
export interface RunKind<S extends RunState> {
  /** The name that people read: `rolling upgrade`. */
  readonly title: string;
  /** The Temporal workflow of this kind. */
  readonly workflow: string;
  /** The key of the run's spec that says how the run goes about it. */
  readonly document: Exclude<keyof S['spec'], 'cluster'> & string;
  /** The target of a run, as its report has it: a version, a cluster, a node. */
  target(spec: S['spec']): string;
  /** The target in words, where it needs some; `levels`: the first change of the feature level. */
  targetWords?(target: string, levels?: { readonly from: string; readonly to: string }): string;
  /** How the start of a run is announced. `rollback`: the run only takes back what earlier ones have begun */
  start(spec: S['spec'], rollback?: boolean): RunAnnouncement;
  readonly plan: PlanWords;
  /** Where the run is going, in a few words. */
  aim(state: S): string;
  /** What a rollback would do now, and what it costs (R-SAGA 6); `undefined`: nothing is to be said of it. */
  undo(state: S): string | undefined;
  /** The table of nodes, where it is not that of an upgrade. */
  nodes?(state: S): ViewBlock;
  /** Further lines about the run. `at`: now, ISO 8601 */
  details?(state: S, at: string): ViewLine[];
  /** The meaning of the approval that is waited for, where the title of the step does not say enough. */
  approval?(state: S): string | undefined;
  /** How far the run is, in one line for people and as data. */
  brief?(state: S): { readonly text: string; readonly data: Readonly<Record<string, unknown>> };
  /** The progress of what takes long. `part` changes with each tenth. `at`: now, ISO 8601 */
  progress?(state: S, at: string): { readonly part: string; readonly text: string } | undefined;
  /** Why acknowledged writes are lost, where the spec has accepted that by name. */
  acceptedLoss?(state: S): Pick<RunFailure, 'code' | 'message' | 'remedy'> | undefined;
  /** What a pipeline says of a stage of this kind; absent: no pipeline may have one. */
  readonly stage?: StageWords<S>;
}

interface RunAnnouncement {
  /** The target, for lists and search. */
  readonly target: string;
  /** The aim, written after the name of the cluster and its system. */
  readonly aim: string;
  readonly memo: Readonly<Record<string, unknown>>;
}

export interface PlanWords {
  /** The words before the name of the cluster, and before the target. */
  readonly heading: readonly [string, string];
  /** The reason why an empty plan has nothing to do. */
  readonly done: string;
  readonly columns: readonly (readonly [head: string, cell: (node: PlanNode) => string])[];
  /** Whether a plan that does not name its kind is of this one; absent: never, or as the last resort. */
  isOf?(nodes: readonly PlanNode[]): boolean;
}

interface StageWords<S extends RunState> {
  /** Whether a pipeline can undo the stage after it has completed. */
  readonly isUndoable: boolean;
  /** The target of the stage, for a table of stages. */
  to(spec: S['spec']): string;
  /** The target in words. */
  aim(to: string): string;
  /** What a rollback does to this stage now, where it is not simply undone; `none`: there is no rollback. */
  undo?(state: S): string | undefined;
}

/** The columns that the plans of all kinds begin with. */
export const columnsOfAll: PlanWords['columns'] = [
  ['node', (n) => n.id],
  ['group', (n) => n.group],
];
