import { clustersOf } from '../../../core/train/view.js';
import { day, hour, minute, second } from './chance.js';
import { withRandomEdit } from './documents.js';
import type { Execution } from './execution.js';
import { endRun, openRunOf, planOf, reconsider, resumeByHand, startRun } from './runs.js';
import { type Cluster, countEvent, type Run, withWorker, type World } from './world.js';
import { trainTarget } from '../../../core/train/operation.js';

/* Simulates the operators of a release train, and the random incidents that affect it. */

/**
 * Returns whether the status asks for an operator. Operators respond only then, so a train that waits without
 * reporting it never finishes.
 */
export const needsOperator = (train: Execution): boolean =>
  train.shown().progress.waits.some((w) => ['halt', 'pause', 'approval', 'person'].includes(w.kind));

/** Simulates an operator who reads the status and takes some or all of the actions it asks for. */
export function actAsOperator(world: World, train: Execution): void {
  const { dice } = world;
  const shown = train.shown();
  for (const { name, status, waits, heldFor, busySince } of clustersOf(shown)) {
    const cluster = world.clusters.get(name) as Cluster;
    const run = openRunOf(cluster);
    const isPaused =
      busySince !== undefined ? run?.waits === 'paused' : waits?.phase === 'paused' && heldFor === undefined;
    if (run && isPaused) resumeByHand(world, run);
    if ((status !== 'failed' && status !== 'refused') || dice.chance(0.1)) continue;
    cluster.isBroken = false;
    train.ask(planOf(cluster, trainTarget(shown.spec)) === 'refused' || dice.chance(0.2) ? 'skip' : 'retry', {
      cluster: name,
    });
  }
  const { approval, status } = shown.progress;
  if (approval) train.ask('approve', { planHash: dice.chance(0.05) ? 'another' : approval.hash });
  if (status === 'halted' || status === 'paused') train.ask('resume');
}

interface Scene {
  readonly world: World;
  readonly train: Execution;
  readonly cluster: Cluster;
  /** A random active run, if there is one. */
  readonly run: Run | undefined;
  /** Terminates the train and starts it again later. */
  readonly restart: () => void;
}

/** Returns the end time of an incident that lasts between a minute and `maxMs`, usually under an hour. */
const randomEndTime = ({ clock, dice }: World, maxMs: number): number =>
  clock.now + dice.between(minute, dice.oneOf([hour, hour, maxMs]));

const metricIs =
  (verdict: 'bad' | 'unknown') =>
  ({ world }: Scene): void => {
    const name = world.dice.oneOf(['burn rate', 'errors']);
    world.metrics.set(name, { verdict, observed: verdict === 'bad' ? '3, above 2' : 'no series' });
    world.changed();
    world.clock.at(randomEndTime(world, day), () => {
      world.metrics.delete(name);
      world.changed();
    });
  };

/** The possible incidents, each with its relative frequency. */
const incidents: Record<string, readonly [number, (scene: Scene) => void]> = {
  'workers die': [
    6,
    ({ world }) => (world.back.workers = Math.max(world.back.workers, randomEndTime(world, 3 * day))),
  ],
  'Temporal is away': [
    4,
    ({ world }) => (world.back.temporal = world.clock.now + world.dice.between(second, 20 * minute)),
  ],
  'receivers are away': [3, ({ world }) => (world.back.receivers = randomEndTime(world, 2 * day))],
  'metric is bad': [5, metricIs('bad')],
  'metric is unknown': [5, metricIs('unknown')],
  'run is terminated': [
    4,
    ({ world, run }) => {
      if (run) endRun(world, run, { outcome: 'cut-off', plan: undefined, why: 'it was ended in Temporal' });
      if (world.dice.chance(0.15))
        world.back.workers = Math.max(world.back.workers, world.clock.now + 2 * day);
    },
  ],
  'person pauses a run': [
    5,
    ({ world, run, train }) => {
      if (!run) return;
      run.pauses.add('a person');
      reconsider(world, run);
      world.clock.at(randomEndTime(world, day), () => resumeByHand(world, run));
      if (world.dice.chance(0.3)) train.ask('pause');
    },
  ],
  'person resumes a run': [2, ({ world, run }) => run && resumeByHand(world, run)],
  'person starts a run': [
    6,
    ({ world, cluster }) => startRun(world, cluster, world.dice.oneOf(['17.7', '17.10']), []),
  ],
  'cluster breaks': [3, ({ cluster }) => (cluster.isBroken = true)],
  'risks change': [
    3,
    ({ world }) => world.clusters.forEach((cluster) => (cluster.isRisky ||= world.dice.chance(0.03))),
  ],
  'person pauses the train': [4, ({ train }) => train.ask('pause')],
  'person resumes the train': [2, ({ train }) => train.ask('resume')],
  'person skips': [4, ({ train, cluster }) => train.ask('skip', { cluster: cluster.name })],
  'person takes a skip back': [
    4,
    ({ world, train, cluster }) =>
      train.ask('retry', {
        cluster: world.dice.oneOf([...Object.keys(train.shown().wanted.skipped), cluster.name]),
      }),
  ],
  'person updates': [
    12,
    ({ world, train }) =>
      train.ask('update', {}, withRandomEdit(world.dice, train.documents(), world.clock.now)),
  ],
  'person may abort': [1, ({ world, train }) => world.dice.chance(0.15) && train.ask('abort')],
  'train may be terminated': [1, ({ world, restart }) => world.dice.chance(0.6) && restart()],
};

const weighted = Object.entries(incidents).flatMap(([name, [weight, happen]]) =>
  Array.from({ length: weight }, () => ({ name, happen })),
);

export function injectIncident(world: World, train: () => Pick<Scene, 'train' | 'restart'>): void {
  const { dice, clock } = world;
  const { name, happen } = dice.oneOf(weighted);
  const now = (): void => {
    if (clock.now >= world.calmAt) return;
    countEvent(world, name);
    happen({
      world,
      ...train(),
      cluster: dice.oneOf([...world.clusters.values()]),
      run: dice.oneOf([...world.open]),
    });
  };
  // An operator request needs a worker to process it.
  if (name.startsWith('person')) withWorker(world, now);
  else now();
}
