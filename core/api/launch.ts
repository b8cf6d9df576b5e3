import type { ControlReply } from '../run/control.js';
import type { RunState } from '../run/state.js';
import type { Summary } from './summary.js';

/* `workflows/launch/launcher.ts` explains why a launcher and its run are separate executions. */

export type Operation = RunState['kind'] | 'Pipeline' | 'ReleaseTrain';

/** Identifies a run or release train across continue-as-new. `runId` is the ID of the first execution. */
export interface WorkflowKey {
  readonly workflowId: string;
  readonly runId: string;
}

export interface WorkflowStart {
  readonly type: string;
  readonly input: object;
  readonly workflowId: string;
  readonly staticSummary: string;
  readonly memo: Readonly<Record<string, unknown>>;
  /** The values of Keyword search attributes, by name. */
  readonly attributes: Readonly<Record<string, string>>;
}

export interface LaunchActivities {
  /** Validates a caller's input, applies defaults and resolves cluster names. */
  resolveRequest(input: { operation: Operation; request: unknown }): Promise<WorkflowStart>;
  /** Sends a control request to a run. Workflow code can send signals, but not updates. */
  forwardUpdate(input: { to: WorkflowKey; action: string; payload: unknown }): Promise<ControlReply>;
}

export interface LaunchMemo {
  /** Marks a launcher. `run` is set once the run has started. */
  readonly launcher?: { readonly run?: WorkflowKey };
  /** Marks a run that a launcher started, and specifies what the run reports to it. */
  readonly reportsToLauncher?: 'summary' | 'state';
}

export const launchMemoOf = (execution: { readonly memo?: object | undefined }): LaunchMemo =>
  execution.memo ?? {};

/** Returns the workflow ID of a run whose usual ID is taken by its own launcher. */
export const nestedWorkflowId = (workflowId: string): string => `${workflowId}/run`;

/** Returns the name of the cluster or release train in a workflow ID such as `rollgate/orders`. */
export const nameInWorkflowId = (workflowId: string): string => workflowId.split('/')[1] ?? workflowId;

export const progressSignal = 'rollgateProgress';

export interface Progress {
  readonly summary: Summary;
  /** The Markdown that the Temporal UI shows for the run. */
  readonly details: string;
  readonly state?: RunState;
}
