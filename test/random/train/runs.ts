import type { Calendar } from '../../../core/schedule/calendar.js';
import { opennessAt } from '../../../core/schedule/openings.js';
import type { RunQuery } from '../../../core/train/decide/update-progress.js';
import type { RunMark, RunObservation } from '../../../core/train/state.js';
import { day, hour, minute, second } from './chance.js';
import {
  faultOccurs,
  InvariantViolation,
  type Cluster,
  countEvent,
  type Run,
  withWorker,
  type World,
} from './world.js';

/*
 * Simulates the upgrade runs of individual clusters and their retention in Temporal. Runs do not depend on
 * the train that started them.
 */

const iso = (time: number): string => new Date(time).toISOString();

export function planOf({ minor, isBroken }: Cluster, to: string): 'possible' | 'done' | 'refused' {
  const target = Number(to.slice(3));
  return isBroken || minor > target ? 'refused' : minor === target ? 'done' : 'possible';
}

export const openRunOf = ({ runs }: Cluster): Run | undefined => runs.findLast((run) => !run.end);

/** Starts a run. Returns `undefined` if the cluster's workflow ID is in use. */
export function startRun(
  world: World,
  cluster: Cluster,
  to: string,
  calendars: readonly Calendar[],
  mark?: RunMark,
): Run | undefined {
  if (openRunOf(cluster) && world.sabotage.ownIds !== true) return undefined;
  if (openRunOf(cluster)) throw new InvariantViolation(1, `${cluster.name} has two runs in progress`);
  const run: Run = {
    id: `${cluster.name}/${cluster.runs.length}`,
    cluster,
    to,
    mark,
    startedAt: world.clock.now,
    calendars,
    due: calendars,
    stepsLeft: 4,
    pauses: new Set<string>(),
    turn: 0,
  };
  cluster.runs.push(run);
  world.open.add(run);
  later(world, run, world.dice.between(2, 20) * second, () => {
    const plan = planOf(cluster, to);
    if (plan === 'possible') advance(world, run);
    else endRun(world, run, { outcome: plan === 'done' ? 'completed' : 'failed', plan, why: plan });
  });
  world.started(run);
  return run;
}

function later(world: World, run: Run, ms: number, work: () => void): void {
  const turn = ++run.turn;
  world.clock.after(ms, () => withWorker(world, () => run.turn === turn && work()));
}

function wait(world: World, run: Run, waits: Run['waits']): void {
  if (run.waits === waits) return;
  run.waits = waits;
  if (waits) countEvent(world, `run ${waits}`);
  world.changed(run);
}

/** Continues a run from a safe point, unless it is paused or outside its maintenance windows. */
function advance(world: World, run: Run): void {
  const { clock, dice } = world;
  run.turn += 1;
  if (run.pauses.size > 0) {
    wait(world, run, 'paused');
    return;
  }
  const openness = opennessAt(run.calendars, clock.now);
  if (openness.kind === 'closed' && !run.mayProceed) {
    wait(world, run, 'waiting-for-window');
    run.mayProceed = faultOccurs(world, 'person says proceed', 0.1);
    const ms = (openness.next?.from ?? Infinity) - clock.now;
    later(world, run, run.mayProceed ? Math.min(ms, 10 * minute) : ms, () => advance(world, run));
    return;
  }
  wait(world, run, undefined);
  world.steps(run);
  run.mayProceed = false;
  const isSlow = faultOccurs(world, 'slow step', 0.01);
  later(world, run, dice.between(minute, isSlow ? 3 * hour : 6 * minute), () => afterStep(world, run));
}

function afterStep(world: World, run: Run): void {
  const { dice } = world;
  if (faultOccurs(world, 'run fails', 0.001)) {
    endRun(world, run, { outcome: 'failed', why: 'a node is gone' });
    return;
  }
  const isBlocked = faultOccurs(world, 'step fails', 0.002);
  if (isBlocked || faultOccurs(world, 'step needs an approval', 0.001)) {
    wait(world, run, isBlocked ? 'blocked' : 'waiting-for-approval');
    later(world, run, dice.between(5 * minute, dice.oneOf([hour, 3 * day])), () => {
      if (dice.chance(0.6)) advance(world, run);
      else endRun(world, run, { outcome: dice.oneOf(['rolled-back', 'aborted'] as const) });
    });
    return;
  }
  if (--run.stepsLeft > 0) {
    advance(world, run);
    return;
  }
  run.cluster.minor = Number(run.to.slice(3));
  const lost = faultOccurs(world, 'write lost', 0.002) ? dice.between(1, 9) : 0;
  endRun(world, run, {
    outcome: lost > 0 ? 'failed' : 'completed',
    acknowledged: 100_000,
    lost,
    gapMs: faultOccurs(world, 'long write gap', 0.003) ? 9000 : dice.between(50, 900),
  });
}

export function endRun(
  world: World,
  run: Run,
  how: Pick<NonNullable<Run['end']>, 'outcome'> & Partial<Run['end']>,
): void {
  run.turn += 1;
  run.endedAt = world.clock.now;
  run.end = {
    kind: 'ended',
    runId: run.id,
    startedAt: iso(run.startedAt),
    endedAt: iso(run.endedAt),
    plan: 'possible',
    ...how,
  };
  world.open.delete(run);
  countEvent(world, `run ended ${how.outcome}`);
  world.changed(run);
}

/** Wakes a waiting run after its pauses or calendars have changed. */
export function reconsider(world: World, run: Run): void {
  if (!run.end && (run.waits === 'paused' || run.waits === 'waiting-for-window')) advance(world, run);
}

export function resumeByHand(world: World, run: Run): void {
  run.pauses.clear();
  run.isOverruled = true;
  reconsider(world, run);
}

export const isDeleted = ({ clock, retentionMs }: World, { endedAt = Infinity }: Run): boolean =>
  endedAt + retentionMs < clock.now;

/** Returns a cluster's run as the train observes it in Temporal. */
export function observeSimulatedRun(
  world: World,
  cluster: Cluster,
  { runId, since }: RunQuery,
  mark: RunMark,
): RunObservation {
  const kept = cluster.runs.filter((run) => !isDeleted(world, run));
  const isMarked = (run: Run): boolean =>
    run.mark?.trainId === mark.trainId && run.mark.attempt === mark.attempt;
  const isLeft = (run: Run): boolean => !run.end && run.mark?.train === mark.train && run.mark.to === mark.to;
  const run =
    runId === undefined
      ? kept.findLast(
          (each) => isLeft(each) || (isMarked(each) && (since !== undefined || each === kept.at(-1))),
        )
      : kept.find((each) => each.id === runId);
  if (!run && runId !== undefined) countEvent(world, 'run deleted before it was seen');
  if (!run) return { kind: openRunOf(cluster) ? 'busy' : 'none' };
  const waits = run.waits && { phase: run.waits, why: `its run is ${run.waits}` };
  return run.end ?? { kind: 'open', runId: run.id, startedAt: iso(run.startedAt), ...(waits && { waits }) };
}
