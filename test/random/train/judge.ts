import type { TrainObservation } from '../../../core/train/decide/next.js';
import type { ControlInput } from '../../../core/run/control.js';
import type { Calendar } from '../../../core/schedule/calendar.js';
import type { ClusterSpec } from '../../../core/spec.js';
import type { TrainControl } from '../../../core/train/controls.js';
import type { WaveSpec } from '../../../core/train/spec.js';
import type {
  ActionOutcome,
  Train,
  TrainAction,
  TrainDecision,
  TrainMessage,
} from '../../../core/train/state.js';
import { minute } from './chance.js';
import { type Documents, waveOf } from './documents.js';
import { isDeleted, openRunOf } from './runs.js';
import { isOpenAt } from './wall-clock.js';
import { InvariantViolation, countEvent, type Run, type World } from './world.js';

/*
 * Checks the ten invariants of a release train against the simulation's events: configuration, operator
 * requests, runs and activity results. Only 8 and 10 read the train's state, because they are about it.
 *
 * 1. A cluster has at most one active run, and a train starts one run per attempt. Exception: if Temporal
 *    deletes a run before the train observes it, the next run plans again.
 * 2. At most `atOnce` runs are active, and none share an `apart` label. Runs started by others do not count.
 * 3. No step starts outside a maintenance window or during a freeze, unless an operator allows it. Changed
 *    windows apply once the request reaches the run. The first decision that finds no pending action for the
 *    run sends that request.
 * 4. A wave starts after the earlier waves, their soak time and its own approval. The approved terms match a
 *    plan that was requested at most 20 minutes before the decision.
 * 5. No run starts while the state of a run or metric is unknown.
 * 6. While the train is halted or paused, no run starts and active runs are paused. Only an operator resumes
 *    it.
 * 7. The train never rolls back, aborts or terminates a run, and controls only its own runs.
 * 8. A cluster is done only if the train's run completed or its plan has nothing to do.
 * 9. Each run enforces its own windows. A train never lifts an operator's pause, and does not automatically
 *    lift the pause of a terminated train.
 * 10. Each action is recorded in the state before it is executed.
 *
 * Invariants 2 to 6 hold at the time of a decision, given its observation. The start request is sent within a
 * minute or never, even if a halt, pause or update arrives meanwhile. The next decision pauses that run.
 */

/** The maximum delay between a decision and its start request. */
const startMs = minute;
const freshMs = 20 * minute;

const bare = (calendars: readonly Calendar[]): string =>
  JSON.stringify(calendars.map(({ windows, freezes = [] }) => [windows, freezes]));

/** Creates the invariant checker for one execution of a train. */
export function createJudge(world: World, id: string, first: Documents) {
  const { name } = first.spec;
  const begunAt = world.clock.now;
  let spec = first.spec;
  let members = new Map<string, { readonly document: ClusterSpec; readonly wave: WaveSpec }>();
  const shortestSoak = new Map<string, number>();
  const read = (documents: Documents): void => {
    spec = documents.spec;
    members = new Map(documents.clusters.map((c) => [c.name, { document: c, wave: waveOf(spec, c) }]));
    for (const w of spec.waves)
      shortestSoak.set(w.name, Math.min(w.soak, shortestSoak.get(w.name) ?? w.soak));
  };
  read(first);
  const memberOf = (cluster: string) =>
    members.get(cluster) ?? fail(4, `${cluster} is no cluster of the train`);
  const calendarsOf = (cluster: string): Calendar[] => [spec, memberOf(cluster).document];
  const editionOf = (cluster: string): string =>
    JSON.stringify([memberOf(cluster).document.settings, spec.upgrade.accept]);
  const isTrainRun = (run: Run): boolean => run.mark?.train === name;

  // These variables track operator requests.
  const skipped = new Set<string>();
  const retries = new Map<string, number>();
  const approved = new Map<string, string | undefined>();
  const stop = { isPaused: false, isAborted: false, isHalted: false, hasLost: false, wasLifted: false };
  // These variables track the results that the train received.
  const plans = new Map<string, { readonly edition: string; readonly terms: string; readonly at: number }>();
  const troubled = new Set<string>();
  const heardOf = new Set<string>();
  const badSince = new Map<string, number | 'halted'>();
  const answers: { action: TrainAction; outcome: ActionOutcome; at: number; edition: string }[] = [];
  // These variables track what actually happened.
  const underway = new Map<
    TrainAction,
    { readonly at: number; readonly calendars: Calendar[]; readonly edition: string }
  >();
  /** The time at which each cluster reached the target version, or 0 if a plan found it there. */
  const finished = new Map<string, number>();
  /** Caches the waves whose predecessors are verified as finished. Any operator request clears the cache. */
  const cleared = new Set<WaveSpec>();
  const texts = new Map<string, string>();

  function hear(look: TrainObservation, at: number): void {
    const isNew = (key: string): boolean => !heardOf.has(key) && Boolean(heardOf.add(key));
    const { failed, writeGap = Infinity } = spec.halt;
    const news: string[] = [];
    const trouble = (cluster: string, key: string): void => {
      troubled.add(cluster);
      if (isNew(key) && !skipped.has(cluster)) news.push(cluster);
    };
    const hearOf = (cluster: string, seen: ActionOutcome): void => {
      if (seen.kind === 'open' && seen.waits?.phase !== 'blocked') troubled.delete(cluster);
      else if (seen.kind === 'open') trouble(cluster, seen.runId);
      if (seen.kind !== 'ended') return;
      if (seen.outcome === 'completed') troubled.delete(cluster);
      else trouble(cluster, seen.runId);
      if (seen.lost && isNew(`lost ${seen.runId}`)) stop.isHalted = stop.hasLost = true;
      if ((seen.gapMs ?? 0) > writeGap && isNew(`gap ${seen.runId}`)) stop.isHalted = true;
    };
    for (const { action, outcome, at: askedAt, edition } of answers.splice(0)) {
      if (action.kind !== 'start' && !(action.kind === 'plan' && edition === editionOf(action.cluster)))
        continue;
      if (outcome.kind !== 'planned') hearOf(action.cluster, outcome);
      else if (outcome.plan === 'refused') trouble(action.cluster, `${action.cluster} ${action.attempt}`);
      else
        plans.set(action.cluster, {
          edition,
          terms: JSON.stringify([edition, outcome.from, outcome.risks]),
          at: askedAt,
        });
    }
    for (const [cluster, seen] of Object.entries(look.runs)) hearOf(cluster, seen);
    const most = typeof failed === 'number' ? failed : (members.size * Number.parseInt(failed)) / 100;
    if (news.length > 0 && [...troubled].filter((c) => !skipped.has(c)).length >= most) stop.isHalted = true;
    for (const { name: metric, for: forMs } of spec.halt.metrics) {
      const { verdict } = look.metrics[metric] ?? {};
      if (verdict === 'fine') badSince.delete(metric);
      if (verdict !== 'bad') continue;
      const since = badSince.get(metric) ?? at;
      const halts = since !== 'halted' && at - since >= forMs;
      badSince.set(metric, halts ? 'halted' : since);
      stop.isHalted ||= halts;
    }
  }

  const mustHold = (): boolean =>
    stop.isPaused || (stop.isHalted && (stop.hasLost || spec.onHalt === 'pause'));

  function judgeOrder(wave: WaveSpec, at: number): void {
    if (cleared.has(wave)) return;
    for (const [cluster, { wave: its }] of members) {
      if (spec.waves.indexOf(its) >= spec.waves.indexOf(wave)) continue;
      const endedAt = finished.get(cluster);
      if (endedAt === undefined && !skipped.has(cluster))
        fail(4, `${wave.name} begins before ${cluster} is done`);
      if (at < (endedAt ?? 0) + (shortestSoak.get(its.name) ?? 0))
        fail(4, `${wave.name} begins in the soak of ${its.name}`);
    }
    cleared.add(wave);
  }

  function judgeStart(cluster: string, look: TrainObservation, at: number): void {
    const { wave, document } = memberOf(cluster);
    if (stop.isPaused || stop.isHalted || stop.isAborted)
      fail(6, `${cluster} starts in ${JSON.stringify(stop)}`);
    if (skipped.has(cluster)) fail(6, `${cluster} starts, and is skipped`);
    if (Object.values(look.runs).some((seen) => seen.kind === 'unknown'))
      fail(5, `${cluster} starts beside a run that is not known`);
    if (spec.halt.metrics.some((m) => look.metrics[m.name]?.verdict !== 'fine'))
      fail(5, `${cluster} starts, and a metric is not fine`);
    if (!isOpenAt(calendarsOf(cluster), at)) fail(3, `${cluster} starts outside its windows`);
    judgeOrder(wave, at);
    if (wave.approval) {
      const plan = plans.get(cluster);
      if (plan?.edition !== editionOf(cluster) || approved.get(cluster) !== plan.terms)
        fail(4, `${cluster} starts as nobody has approved it`);
      if (at - plan.at > freshMs) fail(4, `${cluster} starts by an old plan`);
    }
    const others = new Set([
      ...[...world.open].filter(isTrainRun).map((run) => run.cluster.name),
      ...[...underway].flatMap(([action, its]) =>
        action.kind === 'start' && at < its.at + startMs ? [action.cluster] : [],
      ),
    ]);
    others.delete(cluster);
    if (others.size >= wave.atOnce) fail(2, `${cluster} starts beside ${[...others].join(', ')}`);
    if (others.size > 0 && others.size + 1 === wave.atOnce) countEvent(world, 'wave is full');
    for (const other of [...others].map(memberOf))
      for (const label of [...wave.apart, ...other.wave.apart])
        if (other.document.labels?.[label] === document.labels?.[label])
          fail(2, `${cluster} starts beside ${other.document.name}, with the same ${label}`);
  }

  /** Checks that each observed run without a pending action is paused if required. */
  function judgeRest(look: TrainObservation): void {
    for (const run of world.open) {
      const { name: cluster } = run.cluster;
      const seen = Object.hasOwn(look.runs, cluster) ? look.runs[cluster] : undefined;
      if (!isTrainRun(run) || seen?.kind !== 'open') continue;
      if ([...underway.keys()].some((action) => 'cluster' in action && action.cluster === cluster)) continue;
      run.due = calendarsOf(cluster);
      if (mustHold() && !run.pauses.has(`train ${name}`) && !run.isOverruled)
        fail(6, `${cluster} is not paused`);
    }
  }

  const intentionOf = (action: TrainAction, train: Train) => {
    if (!train.underway.includes(action)) fail(10, `${action.title} is not in the state`);
    return underway.get(action) ?? fail(10, `${action.title} was not decided`);
  };

  return {
    /**
     * Records an accepted request.
     * @param clusters the clusters that the operator named or was shown
     */
    asked(action: TrainControl, clusters: readonly string[], documents?: Documents): void {
      cleared.clear();
      if (documents) read(documents);
      if (action === 'pause') stop.isPaused = true;
      if (action === 'abort') stop.isAborted = true;
      if (action === 'resume') stop.isPaused = stop.isHalted = stop.hasLost = false;
      if (action === 'resume' || action === 'update') stop.wasLifted = true;
      for (const cluster of clusters) {
        if (action === 'approve') approved.set(cluster, plans.get(cluster)?.terms);
        if (action === 'skip') skipped.add(cluster);
        if (action !== 'retry') continue;
        skipped.delete(cluster);
        troubled.delete(cluster);
        retries.set(cluster, (retries.get(cluster) ?? 0) + 1);
      }
    },

    /** Checks a decision, which is `undefined` if the observation changed nothing. */
    decided(look: TrainObservation, decision: TrainDecision | undefined, at: number): void {
      hear(look, at);
      for (const [cluster, { status }] of Object.entries(decision?.progress.clusters ?? {}))
        if ((status === 'done' || status === 'already') && !finished.has(cluster))
          fail(8, `${cluster} is called ${status}`);
      for (const action of decision?.actions ?? []) {
        if (action.kind === 'start') judgeStart(action.cluster, look, at);
        if (action.kind === 'release' && mustHold()) fail(6, `${action.cluster} is let go on`);
        const of =
          'cluster' in action
            ? { calendars: calendarsOf(action.cluster), edition: editionOf(action.cluster) }
            : { calendars: [], edition: '' };
        underway.set(action, { at, ...of });
      }
      judgeRest(look);
    },

    answered(action: TrainAction, outcome: ActionOutcome): void {
      const { at = 0, edition = '' } = underway.get(action) ?? {};
      answers.push({ action, outcome, at, edition });
      underway.delete(action);
    },

    /** Checks a start request, and returns a function that checks the resulting run. */
    starts(
      action: TrainAction,
      train: Train,
      cluster: string,
      calendars: readonly Calendar[],
    ): (run: Run) => void {
      const intention = intentionOf(action, train);
      if (train.progress.clusters[cluster]?.status !== 'starting')
        fail(10, `the state does not say that ${cluster} starts`);
      if (world.clock.now >= intention.at + startMs) fail(6, `${cluster} starts by a decision that is old`);
      if (!isOpenAt(intention.calendars, world.clock.now))
        fail(3, `${cluster} starts when its window has closed`);
      if (bare(calendars) !== bare(intention.calendars))
        fail(9, `the run of ${cluster} has not its windows with it`);
      return (run) => {
        const ours = run.cluster.runs.filter((each) => each.mark?.trainId === id && !isDeleted(world, each));
        if (ours.length > 1 + (retries.get(cluster) ?? 0)) fail(1, `${cluster} is started twice`);
      };
    },

    steers(action: TrainAction, train: Train, run: Run, control: string, { owner }: ControlInput): void {
      const { calendars } = intentionOf(action, train);
      if (!isTrainRun(run) || !['pause', 'resume', 'reschedule'].includes(control))
        fail(7, `${control} is sent to ${run.id}`);
      if (control === 'reschedule') run.due = calendars;
      if (control !== 'resume') return;
      if (owner === undefined && run.pauses.has('a person'))
        fail(9, `a person's pause of ${run.id} is lifted`);
      if (run.pauses.has(`train ${name}`) && run.heldBy !== id && !stop.wasLifted)
        fail(9, `the pause of ${run.id} by a dead train is lifted`);
    },

    notifies(action: TrainAction, train: Train, { id: key, text }: TrainMessage): void {
      intentionOf(action, train);
      if ((texts.get(key) ?? text) !== text) fail('messages', `two messages have the id ${key}`);
      texts.set(key, text);
    },

    /** Records that a cluster's plan had nothing to do. */
    foundDone(cluster: string): void {
      if (!finished.has(cluster)) finished.set(cluster, 0);
    },

    ended({ cluster, end, endedAt = 0, mark }: Run): void {
      if (mark?.train === name && end?.outcome === 'completed' && endedAt >= begunAt)
        finished.set(cluster.name, endedAt);
    },

    /** Checks the final state when the workflow closes. */
    closed({ progress: { status } }: Train): void {
      if (status === 'aborted') return stop.isAborted ? undefined : fail(6, 'nobody has aborted the train');
      for (const cluster of members.keys()) {
        if (!finished.has(cluster) && !(status === 'incomplete' && skipped.has(cluster)))
          fail(8, `the train is ${status} without ${cluster}`);
        const run = openRunOf(world.clusters.get(cluster) ?? fail(8, cluster));
        if (run && isTrainRun(run)) fail(8, `the train is ${status}, and ${run.id} in progress`);
      }
    },
  };
}
export type Judge = ReturnType<typeof createJudge>;

export function judgeStep(world: World, run: Run): void {
  if (!run.mayProceed && !isOpenAt(run.due, world.clock.now))
    fail(3, `a step of ${run.id} begins outside its windows`);
}

function fail(rule: InvariantViolation['rule'], what: string): never {
  throw new InvariantViolation(rule, what);
}
