import { type Calendar, calendarOf, timeZoneOf } from '../../schedule/calendar.js';
import { wallTime } from '../../schedule/openings.js';
import type {
  ClusterProgress,
  ClusterStatus,
  Train,
  TrainAction,
  TrainCluster,
  TrainProgress,
} from '../state.js';
import { own, progressIn, statusOf } from '../state.js';
import { clipped } from '../words.js';

/** One decision while it is made. It changes nothing of the train that it is made from. */
export interface Turn {
  readonly train: Train;
  /** ms since 1970, and the same as text. */
  readonly now: number;
  readonly at: string;
  readonly digest: (text: string) => string;
  /** As it will be; of `clusters` only those that have changed. */
  readonly progress: TrainProgress;
  readonly actions: TrainAction[];
  /** Clusters with an action underway: each has one at a time. */
  readonly occupied: Set<string>;
}

export function beginTurn(train: Train, now: number, digest: Turn['digest']): Turn {
  const { progress, underway, wanted } = train;
  return {
    train,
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
    occupied: new Set(underway.flatMap((action) => ('cluster' in action ? [action.cluster] : []))),
  };
}

export const progressOf = ({ progress, train }: Turn, cluster: string): ClusterProgress =>
  own(progress.clusters, cluster) ?? progressIn(train, cluster);

export const statusNow = (turn: Turn, cluster: string): ClusterStatus =>
  statusOf(turn.train, cluster, progressOf(turn, cluster));

export function change(turn: Turn, cluster: string, to: Partial<ClusterProgress>): void {
  const was = progressOf(turn, cluster);
  const differs = (key: keyof ClusterProgress): boolean =>
    was[key] !== to[key] && JSON.stringify(was[key]) !== JSON.stringify(to[key]);
  if ((Object.keys(to) as (keyof ClusterProgress)[]).some(differs))
    turn.progress.clusters[cluster] = { ...was, ...to };
}

export function act(turn: Turn, action: TrainAction): void {
  turn.actions.push(action);
  if ('cluster' in action) turn.occupied.add(action.cluster);
}

const kept = { events: 100, characters: 10_000 };

export function note({ progress, at }: Turn, text: string): void {
  const events = [...progress.events, { at, text: clipped(text) }].slice(-kept.events);
  let characters = 0;
  const dropped = events.findLastIndex((event) => (characters += event.text.length) > kept.characters);
  progress.events = events.slice(dropped + 1);
}

/** The train's and the cluster's own. */
export const calendarsOf = (
  { spec, fleet }: Pick<Train, 'spec' | 'fleet'>,
  { calendar }: TrainCluster,
): [Calendar, Calendar] => [
  calendarOf(spec),
  (calendar === undefined ? undefined : fleet.calendars[calendar]) ?? {},
];

export const calendarsDigest = (turn: Turn, cluster: TrainCluster): string =>
  turn.digest(JSON.stringify(calendarsOf(turn.train, cluster))).slice(0, 8);

/** What a plan is made from. Of the settings only what a person accepts belongs to it. */
export function documentsOf(turn: Turn): (cluster: TrainCluster) => string {
  const { accept, downgrade = false } = turn.train.spec.upgrade;
  const accepted = turn.digest(JSON.stringify([accept.toSorted(), downgrade])).slice(0, 6);
  return ({ digest }) => digest + accepted;
}

export const zoneOf = ({ spec, fleet }: Pick<Train, 'spec' | 'fleet'>): string =>
  timeZoneOf([spec, ...fleet.calendars]);

/** A time as the people of the train read it, to the second. */
export const told = ({ train }: Turn, time: number): string =>
  wallTime(Math.ceil(time / 1000) * 1000, zoneOf(train));

export const iso = (time: number): string => new Date(time).toISOString();
