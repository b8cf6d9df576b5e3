import type { Ending, Phase } from '../run/status.js';
import type { Calendar } from '../schedule/calendar.js';
import type { NotifyTarget, ReleaseTrainSpec } from './spec.js';
import { clipped } from './words.js';

/*
 * A train lives for weeks, under workers of several releases at once. So its workflow only carries this state from one decision
 * to the next, and whoever writes a part of it keeps the fields that it does not know. Times are ISO 8601.
 */

export const trainWorkflowType = 'releaseTrain';
export const trainIdOf = (name: string): string => `rollgate-train/${name}`;
/** A search attribute of the runs of a train, where the namespace has it: the name of the train. */
export const trainAttribute = 'RollgateTrain';

/** What a decision needs to know of a Cluster document. */
export interface TrainCluster {
  readonly name: string;
  readonly wave: string;
  readonly nodes: number;
  /** Of the document, without its labels and its calendar. */
  readonly digest: string;
  /** `product=shop`, for each label that some wave keeps apart. */
  readonly apart?: readonly string[];
  /** Which of `Fleet.calendars` is its own; absent: it has none. */
  readonly calendar?: number;
}

interface Fleet {
  readonly system: string;
  /** Wave by wave, in the order in which they start. */
  readonly clusters: readonly TrainCluster[];
  readonly calendars: readonly Calendar[];
}

/** The documents, as the client has read them. */
export interface TrainDocuments {
  readonly spec: ReleaseTrainSpec;
  readonly fleet: Fleet;
  /** The Cluster documents, in the order of `Fleet.clusters` and `perPack` to a text; only who plans or starts a run unpacks one. */
  readonly packs: readonly string[];
}

/** Documents that are alike pack well together, and a start carries one pack. */
export const perPack = 64;

/** The one with the document of an action's cluster. */
export const packFor = ({ fleet, packs }: TrainDocuments, action: TrainAction): string | undefined =>
  'cluster' in action
    ? packs[Math.floor(fleet.clusters.findIndex((c) => c.name === action.cluster) / perPack)]
    : undefined;

export interface Said {
  readonly by: string;
  readonly reason: string;
  readonly at: string;
}

/** Written by people alone. */
interface Wanted {
  /** Grows with each request that has changed something. */
  revision: number;
  paused?: Said & { readonly revision: number };
  aborted?: Said;
  /** The number of the last halt that a person has ended. */
  endedHalt: number;
  skipped: Record<string, Said>;
  /** Cluster → the attempt after which it gets another; until it has it. */
  retried: Record<string, number>;
  /** Cluster → the hash of the terms that were approved; until it is on the target, for the state of a thousand clusters to be small. */
  approved: Record<string, string>;
}

/** What an approval of a cluster is bound to. Roles are not: they change in weeks. */
export interface Terms {
  readonly hash: string;
  /** The documents that the plan was made from. */
  readonly of: string;
  /** When the plan was asked for. */
  readonly at: string;
  readonly from: string;
  /** Windows of possible loss that the plan opens, and that it has a point of no return. Kept until they are approved. */
  readonly risks?: readonly string[];
}

/** A run in progress that does not go on by itself now. */
export interface RunWait {
  readonly phase: Phase;
  readonly why: string;
}

/** The progress of one cluster in a release train. */
export interface ClusterProgress {
  /**
   * The status of the upgrade. `already` means that the cluster needed no changes. `starting` means that the
   * train requested a run but has not confirmed that it started.
   */
  readonly status: 'pending' | 'starting' | 'running' | 'done' | 'already' | 'failed' | 'refused';
  /** The attempt number. If omitted, this is the first attempt. */
  readonly attempt?: number;
  /** The ID of the cluster's run. */
  readonly runId?: string;
  /** The start time of the run, in ISO 8601 format. */
  readonly startedAt?: string;
  /** The duration of the run, in milliseconds. */
  readonly tookMs?: number;
  /**
   * The reason that the run failed, the plan was refused, or the start is unconfirmed. The reason may be
   * omitted if many clusters have failed.
   */
  readonly why?: string;
  /** The number of probe writes that the cluster acknowledged. */
  readonly acknowledged?: number;
  /** The number of acknowledged probe writes that were lost. */
  readonly lost?: number;
  /** The longest write gap during the run, in milliseconds. */
  readonly gapMs?: number;
  /** The number of start requests in this attempt that failed without starting a run. */
  readonly misses?: number;
  /** For a pending cluster, the time at which the train first detected an unrelated run on the cluster. */
  readonly busySince?: string;
  /** The plan hash and risks that an approval for this cluster applies to. */
  readonly terms?: Terms;
  /** The phase and reason, if the run is currently unable to continue. */
  readonly waits?: RunWait;
  /**
   * Identifies the train halt or pause that caused the run to pause. `?` means that the outcome of the last
   * pause or resume request is unknown.
   */
  readonly heldFor?: string;
  /** A digest of the maintenance windows and change freezes that the run uses. */
  readonly calendars?: string;
  /** The events in this attempt that already caused a halt or notification. Each event is handled only once. */
  readonly known?: readonly ('failed' | 'lost' | 'gap' | 'told')[];
}

interface WaveProgress {
  readonly begunAt?: string;
  /** When all of its clusters were done, already there or skipped. */
  readonly doneAt?: string;
  readonly soakedAt?: string;
}

export type TrainEnding = 'completed' | 'incomplete' | 'aborted';
/** The status of a release train. A finished train is `completed`, `incomplete` or `aborted`. */
export type TrainStatus = 'running' | 'waiting' | 'paused' | 'halted' | TrainEnding;

/** A condition that a release train is waiting for. */
export interface TrainWait {
  /**
   * The type of condition. `person` means that operator action is required, and `busy` means that a cluster
   * has an unrelated run in progress.
   */
  readonly kind:
    | 'halt'
    | 'pause'
    | 'approval'
    | 'person'
    | 'soak'
    | 'window'
    | 'metric'
    | 'busy'
    | 'apart'
    | 'unknown'
    | 'plans';
  /** A description of the condition, for display. */
  readonly text: string;
  /** The time at which the wait ends automatically, if known. */
  readonly until?: string;
  /**
   * Set if the wait can last indefinitely and no notification is sent when it starts. The train sends a
   * notification if such a wait lasts for an hour.
   */
  readonly isStandstill?: true;
  /** Suggested commands for the operator. */
  readonly commands?: readonly string[];
}

export interface TrainMessage {
  /** The same however often it is sent. */
  readonly id: string;
  readonly kind: 'approval-wanted' | 'wave-done' | 'halted' | 'needs-person' | 'late' | 'ended';
  readonly train: string;
  readonly at: string;
  readonly text: string;
  readonly commands?: readonly string[];
}

export interface Undelivered {
  readonly message: TrainMessage;
  readonly to: NotifyTarget;
  readonly tries: number;
  readonly nextAt: string;
  readonly error?: string;
}

/** A metric that is not fine. */
export interface MetricProgress {
  readonly verdict: 'bad' | 'unknown';
  /** What was seen when the verdict came to be this. */
  readonly observed: string;
  /** A time in which it is not known does not end that. */
  readonly badSince?: string;
  readonly hasHalted?: true;
}

/** A time in which the train or one of its runs has waited, or a run that has failed: for the timeline of the report. */
export interface TrainSpan {
  readonly kind: 'halt' | 'pause' | 'approval' | 'window' | 'metric' | 'blocked' | 'failed';
  /** Absent: it is of the train. */
  readonly cluster?: string;
  readonly from: string;
  /** Absent: it goes on. */
  readonly to?: string;
}

/** Written by decisions alone. */
export interface TrainProgress {
  status: TrainStatus;
  /** That of `Wanted` which the last decision has seen. */
  revision: number;
  /** Absent: it is pending, and nothing is known of it. */
  clusters: Record<string, ClusterProgress>;
  waves: Record<string, WaveProgress>;
  /** The first wave that is not over. */
  wave?: string;
  waits: TrainWait[];
  /** It holds until a person has ended the halt of this number; each further cause makes a new one. */
  halt?: {
    readonly number: number;
    readonly at: string;
    readonly causes: readonly string[];
    readonly hasLost?: true;
  };
  approval?: {
    readonly wave: string;
    readonly hash: string;
    readonly clusters: readonly string[];
    readonly since: string;
  };
  metrics: Record<string, MetricProgress>;
  /** Acknowledged writes that its runs have lost, also in attempts that were followed by another. */
  lost?: number;
  /** Of the waits with `isStandstill`. */
  standstill?: { readonly since: string; readonly isTold?: true };
  /** How long the last runs took, ms. */
  took: number[];
  /** `endsAt` absent: some cluster has no opening within a year. `late`: those that will end after the deadline. */
  forecast?: {
    readonly at: string;
    readonly of: string;
    readonly endsAt?: string;
    readonly late: number;
    readonly text: string;
  };
  /** The deadline of whose miss people were told. */
  toldLate?: string;
  /** When people were last told of clusters that need them. */
  toldAt?: string;
  outbox: Undelivered[];
  /** The last ones, the oldest first. */
  events: { readonly at: string; readonly text: string }[];
  /** The last ones, the oldest first. Nothing is decided by them. */
  spans?: readonly TrainSpan[];
  /** Every cluster was looked at once, for runs of a former train of this name. */
  isSurveyed?: true;
  endedAt?: string;
  /** It has ended, and nothing is left to send: the workflow closes. */
  isOver?: true;
}

/** In the memo of a run: by it the train knows its own. */
export interface RunMark {
  readonly train: string;
  /** `TrainState.id`. */
  readonly trainId: string;
  readonly to: string;
  readonly attempt: number;
}

/** The effects of a train. None of them can roll a run back, abort or terminate it. Each may be done twice. */
export type TrainAction = { readonly title: string } & (
  | {
      readonly kind: 'plan';
      readonly cluster: string;
      readonly attempt: number;
      readonly of: string;
      readonly at: string;
    }
  | {
      readonly kind: 'start';
      readonly cluster: string;
      readonly attempt: number;
      /** A task may lie in a queue: later than this nothing is started. */
      readonly notAfter: string;
      readonly calendars: string;
      readonly isApproved: boolean;
    }
  | { readonly kind: 'hold'; readonly cluster: string; readonly runId: string; readonly reason: string }
  | { readonly kind: 'release'; readonly cluster: string; readonly runId: string }
  | {
      readonly kind: 'reschedule';
      readonly cluster: string;
      readonly runId: string;
      readonly calendars: string;
      readonly own: Calendar;
    }
  | { readonly kind: 'notify'; readonly message: TrainMessage; readonly to: NotifyTarget }
);

/** A cluster as Temporal has it. */
export type SeenRun =
  | { readonly kind: 'unknown'; readonly why: string }
  /** No run is in progress, and the one that was asked for is not there. */
  | { readonly kind: 'none' }
  /** Somebody else's run is in progress, and the one that was asked for is not there. */
  | { readonly kind: 'busy' }
  /** Of this train, or of a former one with its name and target. */
  | { readonly kind: 'open'; readonly runId: string; readonly startedAt: string; readonly waits?: RunWait }
  | {
      readonly kind: 'ended';
      readonly runId: string;
      readonly startedAt: string;
      readonly endedAt: string;
      /** `cut-off`: it has not ended by itself. */
      readonly outcome: Ending | 'cut-off';
      readonly plan?: 'possible' | 'done' | 'refused';
      readonly why?: string;
      readonly acknowledged?: number;
      readonly lost?: number;
      readonly gapMs?: number;
    };

export type ActionOutcome =
  | SeenRun
  | { readonly kind: 'started'; readonly runId: string; readonly startedAt: string }
  | { readonly kind: 'late' }
  | {
      readonly kind: 'planned';
      readonly plan: 'possible' | 'done' | 'refused';
      readonly why: string;
      /** The versions that would be left. */
      readonly from: readonly string[];
      readonly risks: readonly string[];
    }
  | { readonly kind: 'done' };

interface TrainRequest extends Said {
  readonly action: string;
  readonly what: string;
  readonly accepted: boolean;
}

export interface TrainState extends TrainDocuments {
  readonly schemaVersion: 1;
  /** That of the first execution of its workflow. */
  readonly id: string;
  readonly startedAt: string;
  spec: ReleaseTrainSpec;
  fleet: Fleet;
  packs: readonly string[];
  readonly wanted: Wanted;
  progress: TrainProgress;
  /** Intentions: each stands here before its effect begins, until it has an outcome. */
  underway: TrainAction[];
  /** For the next decision to take. */
  outcomes: { readonly action: TrainAction; readonly outcome: ActionOutcome }[];
  /** The last ones, the oldest first. */
  requests: TrainRequest[];
}

/** The state of a release train, including its configuration, operator requests and progress. */
export type Train = Omit<TrainState, 'packs'>;

export interface TrainInput extends TrainDocuments {
  /** After continue-as-new. */
  readonly state?: Omit<TrainState, keyof TrainDocuments>;
}

export const newTrain = ({ spec, fleet, packs }: TrainDocuments, id: string, at: string): TrainState => ({
  schemaVersion: 1,
  id,
  startedAt: at,
  spec,
  fleet,
  packs,
  underway: [],
  outcomes: [],
  requests: [],
  wanted: { revision: 0, endedHalt: 0, skipped: {}, retried: {}, approved: {} },
  progress: {
    status: 'running',
    revision: -1,
    clusters: {},
    waves: {},
    waits: [],
    metrics: {},
    took: [],
    outbox: [],
    events: [],
  },
});

/** A cluster may be called `constructor`. */
export const own = <T>(record: Readonly<Record<string, T>>, key: string): T | undefined =>
  Object.hasOwn(record, key) ? record[key] : undefined;

const untouched: ClusterProgress = { status: 'pending' };

export const progressIn = ({ progress }: Pick<Train, 'progress'>, cluster: string): ClusterProgress =>
  own(progress.clusters, cluster) ?? untouched;

/** Of a cluster that needs a person. Where very many have failed, the train has not kept the reason of each. */
export const whyOf = (
  cluster: string,
  { status, why, waits }: Pick<ClusterProgress, 'why' | 'waits'> & { readonly status: ClusterStatus },
): string =>
  why ?? waits?.why ?? `for details, run rollgate ${status === 'refused' ? 'plan' : `status ${cluster}`}`;

export type ClusterStatus = ClusterProgress['status'] | 'skipped';

export const isInProgress = (status: ClusterStatus): boolean => status === 'starting' || status === 'running';

/** A wave may go on without it. */
export const isFinished = (status: ClusterStatus): boolean =>
  status === 'done' || status === 'already' || status === 'skipped';

/** A cluster whose run goes on, or has done its work, is not skipped, whatever was asked for. */
export const statusOf = (
  { wanted }: Pick<Train, 'wanted'>,
  cluster: string,
  { status }: ClusterProgress,
): ClusterStatus =>
  isInProgress(status) || isFinished(status) || !Object.hasOwn(wanted.skipped, cluster) ? status : 'skipped';

export const isHalted = ({ progress, wanted }: Pick<Train, 'progress' | 'wanted'>): boolean =>
  (progress.halt?.number ?? 0) > wanted.endedHalt;

/** What the next decision says: of `progress.clusters` only those that have changed. */
export interface TrainDecision {
  readonly progress: TrainProgress;
  readonly actions: readonly TrainAction[];
  /** For the memo of the workflow. It comes with the decision, so that a release can change it. */
  readonly memo?: Readonly<Record<string, string | number | boolean>>;
}

/** Enter a decision, which must have been made from the train as it is now. Its actions are intentions from here on. */
export function takeDecision(train: Train, { progress, actions }: TrainDecision): void {
  train.progress = { ...progress, clusters: Object.assign(train.progress.clusters, progress.clusters) };
  train.outcomes = [];
  const { approved, retried } = train.wanted;
  for (const [cluster, { status, attempt = 1 }] of Object.entries(progress.clusters)) {
    if (isFinished(status)) Reflect.deleteProperty(approved, cluster);
    if (attempt > (own(retried, cluster) ?? attempt)) Reflect.deleteProperty(retried, cluster);
  }
  train.underway.push(...actions);
}

export function takeOutcome(train: Train, action: TrainAction, outcome: ActionOutcome): void {
  train.underway = train.underway.filter((other) => other !== action);
  // Where Temporal fails, a hundred wait here with the same error.
  const why = 'why' in outcome ? outcome.why : undefined;
  const most = outcome.kind === 'unknown' && action.kind !== 'plan' ? 120 : undefined;
  train.outcomes.push({
    action,
    outcome: { ...outcome, ...(why !== undefined && { why: clipped(why, most) }) },
  });
}
