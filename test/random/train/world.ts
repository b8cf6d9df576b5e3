import type { Calendar } from '../../../core/schedule/calendar.js';
import type { MetricVerdict } from '../../../core/train/decide/halt.js';
import type { RunMark, SeenRun } from '../../../core/train/state.js';
import type { Clock, Dice } from './chance.js';
import type { Sabotage } from './sabotage.js';

/** What is true, whatever a train believes. */
export interface World {
  readonly dice: Dice;
  readonly clock: Clock;
  readonly sabotage: Sabotage;
  readonly clusters: ReadonlyMap<string, Cluster>;
  /** The runs in progress. */
  readonly open: Set<Run>;
  /** Nothing goes wrong anew after this. */
  readonly calmAt: number;
  /** For how long Temporal keeps a run that has ended. */
  readonly retentionMs: number;
  /** Until when each is away. */
  readonly back: { workers: number; temporal: number; receivers: number };
  /** Those that are not fine. */
  readonly metrics: Map<string, MetricVerdict>;
  /** How often each thing has happened. */
  readonly met: Record<string, number>;
  /** Something has changed that a look would see. */
  changed(run?: Run): void;
  /** A step that disturbs clients begins. */
  steps(run: Run): void;
  started(run: Run): void;
}

export interface Cluster {
  readonly name: string;
  /** `17.5` is 5. */
  minor: number;
  /** Its plan is refused. */
  isBroken: boolean;
  /** Its plan opens a window of loss. */
  isRisky: boolean;
  /** The oldest first. */
  readonly runs: Run[];
}

export interface Run {
  readonly id: string;
  readonly cluster: Cluster;
  readonly to: string;
  /** Absent: a person has started it. */
  readonly mark?: RunMark;
  readonly startedAt: number;
  calendars: readonly Calendar[];
  /** Those that its people's documents have, as far as they bind it yet. */
  due: readonly Calendar[];
  stepsLeft: number;
  waits?: 'blocked' | 'paused' | 'waiting-for-window' | 'waiting-for-approval';
  /** Owners, and `a person`. */
  readonly pauses: Set<string>;
  /** The id of the train that has paused it last. */
  heldBy?: string;
  /** A person has resumed it since a train has last paused it. */
  isOverruled?: boolean;
  /** A person has said `proceed`. */
  mayProceed?: boolean;
  /** Grows with each plan for what it does next, and makes the former ones void. */
  turn: number;
  end?: Extract<SeenRun, { kind: 'ended' }>;
  endedAt?: number;
}

export function meet({ met }: World, what: string): void {
  met[what] = (met[what] ?? 0) + 1;
}

/** Whether this goes wrong now. */
export function befalls(world: World, what: string, share: number): boolean {
  const does = world.clock.now < world.calmAt && world.dice.chance(share);
  if (does) meet(world, what);
  return does;
}

/** Workflows and activities wait for a worker. */
export function withWorker(world: World, work: () => unknown): unknown {
  const { clock, back } = world;
  if (clock.now >= back.workers) return work();
  clock.at(back.workers + world.dice.between(0, 5000), () => withWorker(world, work));
  return undefined;
}

/** `rule`: the number of an invariant, or what else is promised. */
export class Broken extends Error {
  constructor(
    readonly rule: number | 'ends' | 'bounded' | 'messages',
    what: string,
  ) {
    super(what);
  }
}
