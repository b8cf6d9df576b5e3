import { type Calendar, calendarOf, timeZoneOf } from '../../schedule/calendar.js';
import { formatLocalTime } from '../../schedule/openings.js';
import type {
  ClusterProgress,
  ClusterStatus,
  Train,
  TrainAction,
  TrainCluster,
  TrainProgress,
} from '../state.js';
import { getOwn, statusOf, storedProgress } from '../state.js';
import { clipText } from '../text.js';
import { kindOfTrain, runSettingsOf } from '../operation.js';

/**
 * A release train decision under construction. Each phase of `decide` adds progress and actions to the draft
 * through the helpers in this module. `train` is never modified.
 */
export interface Draft {
  readonly train: Train;
  readonly operatorRequests: Train['wanted'];
  /** The actions of earlier decisions that have no outcome yet. */
  readonly actionsInFlight: readonly TrainAction[];
  /** The decision time in Unix milliseconds. `at` is the same time in ISO 8601 format. */
  readonly now: number;
  readonly at: string;
  readonly digest: (text: string) => string;
  /** The new progress. Its `clusters` contains only the entries that changed. */
  readonly progress: TrainProgress;
  readonly actions: TrainAction[];
  /** The clusters with an action in flight. A cluster can have only one at a time. */
  readonly clustersWithAction: Set<string>;
}

/** The decision covers all requests so far (`revision`). */
export function createDraft(train: Train, now: number, digest: Draft['digest']): Draft {
  const { progress, underway, wanted } = train;
  return {
    train,
    operatorRequests: wanted,
    actionsInFlight: underway,
    now,
    at: new Date(now).toISOString(),
    digest,
    actions: [],
    progress: {
      ...progress,
      revision: wanted.revision,
      clusters: {},
      waves: { ...progress.waves },
      waits: [],
    },
    clustersWithAction: new Set(underway.flatMap((action) => ('cluster' in action ? [action.cluster] : []))),
  };
}

export const progressOf = ({ progress, train }: Draft, cluster: string): ClusterProgress =>
  getOwn(progress.clusters, cluster) ?? storedProgress(train, cluster);

export const currentStatus = (draft: Draft, cluster: string): ClusterStatus =>
  statusOf(draft.train, cluster, progressOf(draft, cluster));

export function updateCluster(draft: Draft, cluster: string, update: Partial<ClusterProgress>): void {
  const previous = progressOf(draft, cluster);
  const differs = (key: keyof ClusterProgress): boolean =>
    previous[key] !== update[key] && JSON.stringify(previous[key]) !== JSON.stringify(update[key]);
  if ((Object.keys(update) as (keyof ClusterProgress)[]).some(differs))
    draft.progress.clusters[cluster] = { ...previous, ...update };
}

/** Records that no run can start on a cluster until an operator retries it. */
export function markRefused(draft: Draft, cluster: string, reason: string): void {
  const { attempt } = progressOf(draft, cluster);
  draft.progress.clusters[cluster] = { status: 'refused', attempt, why: clipText(reason) };
  logEvent(draft, `The plan for ${cluster} was refused: ${reason}`);
}

export function addAction(draft: Draft, action: TrainAction): void {
  draft.actions.push(action);
  if ('cluster' in action) draft.clustersWithAction.add(action.cluster);
}

const limits = { events: 100, characters: 10_000 };

export function logEvent({ progress, at }: Draft, text: string): void {
  const events = [...progress.events, { at, text: clipText(text) }].slice(-limits.events);
  let characters = 0;
  const dropped = events.findLastIndex((event) => (characters += event.text.length) > limits.characters);
  progress.events = events.slice(dropped + 1);
}

export const calendarsOf = (
  { spec, fleet }: Pick<Train, 'spec' | 'fleet'>,
  { calendar }: TrainCluster,
): [Calendar, Calendar] => [
  calendarOf(spec),
  (calendar === undefined ? undefined : fleet.calendars[calendar]) ?? {},
];

/** Identifies a cluster's calendars, to detect that its run must be rescheduled. */
export const calendarsDigest = (draft: Draft, cluster: TrainCluster): string =>
  draft.digest(JSON.stringify(calendarsOf(draft.train, cluster))).slice(0, 8);

/**
 * Returns a function that identifies the inputs of a cluster's plan: its document, the acknowledged risks and
 * the settings that the kind names. Other settings do not invalidate an approval.
 */
export function planInputDigester(draft: Draft): (cluster: TrainCluster) => string {
  const settings = runSettingsOf(draft.train.spec);
  const approved = kindOfTrain(draft.train.spec).train.approved?.(settings) ?? false;
  const accepted = draft.digest(JSON.stringify([settings.accept.toSorted(), approved])).slice(0, 6);
  return ({ digest }) => digest + accepted;
}

export const zoneOf = ({ spec, fleet }: Pick<Train, 'spec' | 'fleet'>): string =>
  timeZoneOf([spec, ...fleet.calendars]);

export const formatTrainTime = ({ train }: Draft, time: number): string =>
  formatLocalTime(Math.ceil(time / 1000) * 1000, zoneOf(train));

export const iso = (time: number): string => new Date(time).toISOString();
