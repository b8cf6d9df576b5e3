import type { ControlInput } from '../run/control.js';
import type { RunInput } from '../run/input.js';
import type { ClusterSpec } from '../spec.js';
import type { MetricVerdict } from '../train/decide/halt.js';
import type { RunAsk } from '../train/decide/learn.js';
import type { MetricCheck, NotifyTarget, ReleaseTrainSpec } from '../train/spec.js';
import type {
  ActionOutcome,
  RunMark,
  SeenRun,
  Train,
  TrainAction,
  TrainDecision,
  TrainMessage,
} from '../train/state.js';

/** The runs of clusters, as Temporal has them. They are no children of the train, which they outlive. */
export interface TrainRuns {
  /** @throws where Temporal does not say it */
  look(ask: RunAsk, mark: RunMark): Promise<SeenRun>;
  /** @returns the id of the run; `undefined`: the cluster has one in progress */
  start(input: RunInput, mark: RunMark, notAfter: number): Promise<string | undefined>;
  /** Reaches this run and no later one. A run that is over, or ends, needs nothing. @throws where it is not known to have arrived */
  steer(
    cluster: string,
    runId: string,
    action: 'pause' | 'resume' | 'reschedule',
    input: ControlInput,
  ): Promise<void>;
}

/** What a train acts through. */
export interface TrainPorts {
  readonly runs: TrainRuns;
  /** Never throws: what cannot be learned is `unknown`. */
  metric(check: MetricCheck, signal: AbortSignal): Promise<MetricVerdict>;
  /** One try. @throws where it is not known to have arrived */
  notify(to: NotifyTarget, message: TrainMessage, signal: AbortSignal): Promise<void>;
  unpack(pack: string): readonly ClusterSpec[];
}

/** Their names and their number stand in histories that live for weeks; what they decide and do does not. */
export interface TrainActivities {
  /** Look and decide, again and again, until there is news. `undefined`: there was none for a day. Changes nothing. */
  watchTrain(input: {
    readonly runId: string;
    readonly train: Omit<Train, 'requests'>;
  }): Promise<TrainDecision | undefined>;
  /** Idempotent. @param input.pack has the document of the action's cluster */
  actForTrain(input: {
    readonly runId: string;
    readonly action: TrainAction;
    readonly spec: ReleaseTrainSpec;
    readonly pack?: string;
  }): Promise<ActionOutcome>;
}
