import type { Calendar } from '../../../core/schedule/calendar.js';
import type { MetricVerdict } from '../../../core/train/decide/halt.js';
import type { RunMark, RunObservation } from '../../../core/train/state.js';
import type { Clock, Dice } from './chance.js';
import type { Sabotage } from './sabotage.js';

/** The actual state of the release train simulation, independent of the train's view of it. */
export interface World {
  readonly dice: Dice;
  readonly clock: Clock;
  readonly sabotage: Sabotage;
  readonly clusters: ReadonlyMap<string, Cluster>;
  /** The active runs. */
  readonly open: Set<Run>;
  /** The time after which no new faults are injected. */
  readonly calmAt: number;
  /** The time for which Temporal retains a finished run. */
  readonly retentionMs: number;
  /** The time at which each component's outage ends. */
  readonly back: { workers: number; temporal: number; receivers: number };
  /** The metrics that are bad or unknown. */
  readonly metrics: Map<string, MetricVerdict>;
  /** The number of occurrences of each event. */
  readonly met: Record<string, number>;
  /** Reports a change that a train can observe. */
  changed(run?: Run): void;
  /** Reports the start of a disruptive step. */
  steps(run: Run): void;
  started(run: Run): void;
}

export interface Cluster {
  readonly name: string;
  /** The minor version, such as 5 for `17.5`. */
  minor: number;
  /** Whether the cluster's plan is refused. */
  isBroken: boolean;
  /** Whether the cluster's plan has a risk of data loss. */
  isRisky: boolean;
  /** The cluster's runs, oldest first. */
  readonly runs: Run[];
}

export interface Run {
  readonly id: string;
  readonly cluster: Cluster;
  readonly to: string;
  /** Identifies the train that started the run. Absent if an operator started it. */
  readonly mark?: RunMark;
  readonly startedAt: number;
  calendars: readonly Calendar[];
  /** The configured calendars that the run is required to obey by now. */
  due: readonly Calendar[];
  stepsLeft: number;
  waits?: 'blocked' | 'paused' | 'waiting-for-window' | 'waiting-for-approval';
  /** The owners of the active pauses. An operator's pause has the owner `a person`. */
  readonly pauses: Set<string>;
  /** The ID of the train that last paused the run. */
  heldBy?: string;
  /** Whether an operator has resumed the run since a train last paused it. */
  isOverruled?: boolean;
  /** Whether an operator has sent `proceed`. */
  mayProceed?: boolean;
  /** A generation counter. Incrementing it cancels the run's scheduled continuation. */
  turn: number;
  end?: Extract<RunObservation, { kind: 'ended' }>;
  endedAt?: number;
}

export function countEvent({ met }: World, what: string): void {
  met[what] = (met[what] ?? 0) + 1;
}

/** Decides randomly whether a fault occurs now, and counts it if so. */
export function faultOccurs(world: World, what: string, share: number): boolean {
  const does = world.clock.now < world.calmAt && world.dice.chance(share);
  if (does) countEvent(world, what);
  return does;
}

/** Runs `work` as soon as a worker is available. */
export function withWorker(world: World, work: () => unknown): unknown {
  const { clock, back } = world;
  if (clock.now >= back.workers) return work();
  clock.at(back.workers + world.dice.between(0, 5000), () => withWorker(world, work));
  return undefined;
}

/** A failed check. `rule` is the number of an invariant in judge.ts, or the name of another guarantee. */
export class InvariantViolation extends Error {
  constructor(
    readonly rule: number | 'ends' | 'bounded' | 'messages',
    what: string,
  ) {
    super(what);
  }
}
