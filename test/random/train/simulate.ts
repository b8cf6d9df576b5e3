import { createClock, createDice, day, hour, minute, second } from './chance.js';
import { type Documents, randomClusters, randomTrain } from './documents.js';
import { startSimulatedTrain, type Execution } from './execution.js';
import { judgeStep } from './judge.js';
import { actAsOperator, needsOperator, injectIncident } from './operators.js';
import type { Sabotage } from './sabotage.js';
import { hasClockChange } from './wall-clock.js';
import { InvariantViolation, countEvent, withWorker, type World } from './world.js';

const faultsMs = 42 * day;
/** The time allowed after the faults end. Upgrading 300 clusters serially in short windows takes months. */
const calmMs = 300 * day;

/** The current execution of a named train. */
interface TrainSlot {
  readonly train: Execution;
  /** Whether the train is being terminated and restarted. */
  isAway: boolean;
  /** Whether an operator's response is already scheduled. */
  isAttended: boolean;
}

interface Simulated {
  /** The number of occurrences of each event. */
  readonly met: Readonly<Record<string, number>>;
  readonly days: number;
  readonly broken?: { readonly rule: InvariantViolation['rule']; readonly text: string };
}

/**
 * Simulates a release train over 300 clusters from a seed. Faults are injected for six weeks, and the
 * simulation then continues until the train finishes.
 */
export async function simulate(seed: number, sabotage: Sabotage = {}): Promise<Simulated> {
  const dice = createDice(seed);
  // Start shortly before a daylight saving time change.
  const start = Date.parse(dice.oneOf(['2027-03-04', '2027-09-28'])) + dice.between(0, 10 * day);
  const clock = createClock(start);
  const clusters = randomClusters(dice, 300, start);
  const lines: TrainSlot[] = [];
  const world: World = {
    dice,
    clock,
    sabotage,
    calmAt: start + faultsMs,
    retentionMs: dice.oneOf([day, day, 3 * day, 30 * day]),
    open: new Set(),
    metrics: new Map(),
    met: {},
    back: { workers: 0, temporal: 0, receivers: 0 },
    clusters: new Map(
      clusters.map(({ name }) => [
        name,
        {
          name,
          minor: dice.chance(0.04) ? 10 : 5,
          isBroken: dice.chance(0.004),
          isRisky: dice.chance(0.1),
          runs: [],
        },
      ]),
    ),
    changed(run) {
      for (const { train } of lines) {
        if (run?.end) train.judge.ended(run);
        train.lookIn(dice.between(0, 10 * second));
      }
    },
    steps: (run) => judgeStep(world, run),
    // The train is idle most of the time, so add incidents that coincide with a run.
    started: () => dice.chance(0.1) && clock.after(dice.between(0, 10 * minute), causeIncident),
  };

  let executions = 0;
  function begin(documents: Documents, index = lines.length): void {
    const train = startSimulatedTrain(world, `train-${++executions}`, documents, () => {
      if (line.isAttended || !needsOperator(train)) return;
      line.isAttended = true;
      clock.after(dice.between(minute, dice.oneOf([hour, hour, day])), () => withWorker(world, respond));
    });
    const line: TrainSlot = { train, isAway: false, isAttended: false };
    lines[index] = line;
    const respond = (): void => {
      if (train.isOver()) return;
      line.isAttended = needsOperator(train);
      if (!line.isAttended) return;
      actAsOperator(world, train);
      clock.after(dice.between(minute, 3 * hour), () => withWorker(world, respond));
    };
  }
  function causeIncident(): void {
    injectIncident(world, () => {
      const line = dice.oneOf(lines);
      const { train } = line;
      const restart = (): void => {
        if (train.isOver()) return;
        if (dice.chance(0.4)) train.ask('pause');
        line.isAway = true;
        clock.after(minute, () => {
          train.terminate();
          countEvent(world, world.open.size > 0 ? 'train terminated beside runs' : 'train terminated');
          clock.after(dice.between(minute, dice.oneOf([5 * minute, day])), () =>
            begin(train.documents(), lines.indexOf(line)),
          );
        });
      };
      return { train, restart: line.isAway ? () => undefined : restart };
    });
  }

  const first = randomTrain(dice, 'minor', '17.10', clusters, start);
  begin(first);
  if (dice.chance(0.2)) {
    const some = clusters.slice(dice.between(0, 260)).slice(0, 40);
    clock.after(dice.between(0, 10 * day), () => {
      countEvent(world, 'second train');
      begin(randomTrain(dice, 'other', dice.oneOf(['17.7', '17.11']), some, start));
    });
  }
  for (let i = 0; i < 25; i++) clock.at(start + dice.between(0, faultsMs), causeIncident);

  const isRunning = (): boolean => lines.some(({ train, isAway }) => isAway || !train.isOver());
  const result = (): Simulated => ({ met: world.met, days: (clock.now - start) / day });
  try {
    await clock.runWhile(
      () => isRunning() && clock.now < world.calmAt + calmMs && (world.met['decision'] ?? 0) < 30_000,
    );
    if (isRunning())
      throw new InvariantViolation(
        'ends',
        `it has not ended: ${JSON.stringify(lines.map((l) => l.train.shown().progress.waits))}`,
      );
  } catch (error) {
    if (!(error instanceof InvariantViolation)) throw error;
    const events = lines.flatMap(({ train }) =>
      train
        .shown()
        .progress.events.slice(-12)
        .map((e) => `  ${e.at} ${e.text}`),
    );
    const text = [`seed ${seed}, ${new Date(clock.now).toISOString()}: ${error.message}`, ...events].join(
      '\n',
    );
    return { ...result(), broken: { rule: error.rule, text } };
  }
  if (hasClockChange(first.spec, start, clock.now)) countEvent(world, 'clock change');
  return result();
}
