import type { ControlInput } from '../run/control.js';
import type { ClusterSpec } from '../spec.js';
import type { MetricVerdict } from '../train/decide/halt.js';
import type { RunQuery } from '../train/decide/update-progress.js';
import type { MetricCheck, NotifyTarget, ReleaseTrainSpec } from '../train/spec.js';
import type {
  ActionOutcome,
  RunMark,
  RunObservation,
  Train,
  TrainAction,
  TrainDecision,
  TrainMessage,
} from '../train/state.js';
import type { RunSpec } from '../run/documents.js';

/**
 * Accesses the runs of a train in Temporal. They are not child workflows, because they must outlive the
 * train.
 */
export interface TrainRuns {
  /** Returns the state of a cluster's run. Throws if Temporal cannot be queried. */
  look(query: RunQuery, mark: RunMark): Promise<RunObservation>;
  /**
   * Starts a run and returns its ID, or `undefined` if the cluster already has an active run.
   * @param notAfter The deadline of the request in Unix milliseconds, which prevents a late start by a
   * suspended worker.
   */
  start(input: RunSpec, mark: RunMark, notAfter: number): Promise<string | undefined>;
  /**
   * Sends a control request to exactly this run, never to a later one. A finished or finishing run is
   * ignored. Throws if delivery is not confirmed.
   */
  steer(
    cluster: string,
    runId: string,
    action: 'pause' | 'resume' | 'reschedule',
    input: ControlInput,
  ): Promise<void>;
}

export interface TrainPorts {
  readonly runs: TrainRuns;
  /** Evaluates a metric check. Errors produce an `unknown` verdict and are never thrown. */
  metric(check: MetricCheck, signal: AbortSignal): Promise<MetricVerdict>;
  /** Sends a notification without retrying. Throws if delivery is not confirmed. */
  notify(to: NotifyTarget, message: TrainMessage, signal: AbortSignal): Promise<void>;
  /** Decodes a batch of cluster specs from the packed form in which the train stores them. */
  unpack(pack: string): readonly ClusterSpec[];
}

/**
 * The activities of a train. Workflow histories that last for weeks record these calls, so their names and
 * number must not change. Their logic can change.
 */
export interface TrainActivities {
  /**
   * Polls the runs until there is a new decision, or returns `undefined` after a day without one. Read-only.
   */
  watchTrain(input: {
    readonly runId: string;
    readonly train: Omit<Train, 'requests'>;
  }): Promise<TrainDecision | undefined>;
  /**
   * Performs one action of a decision. Idempotent.
   * @param input.pack The packed batch of specs that contains the action's cluster.
   */
  actForTrain(input: {
    readonly runId: string;
    readonly action: TrainAction;
    readonly spec: ReleaseTrainSpec;
    readonly pack?: string;
  }): Promise<ActionOutcome>;
}
