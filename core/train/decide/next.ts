import type { SeenRun, Train, TrainCluster, TrainDecision, TrainEnding } from '../state.js';
import { isHalted, isInProgress, own, whyOf } from '../state.js';
import { counted, plural } from '../../format.js';
import { some } from '../words.js';
import { abridge } from './abridge.js';
import { foresee } from './forecast.js';
import { halt, haltCommands, helpFor, isTroubled, type MetricVerdict, steerRuns } from './halt.js';
import { learn } from './learn.js';
import { deliver, send } from './messages.js';
import { type CalledTurn, callRoll, emptyWave } from './roll-call.js';
import { noteSpans } from './spans.js';
import { beginTurn, change, iso, note, progressOf, statusNow, told, type Turn } from './turn.js';
import { workOn } from './wave.js';

/*
 * The entry point for the decisions of a release train, which upgrades many clusters in waves. A decision
 * updates the progress of each cluster, halts the train if necessary, pauses or resumes runs, advances the
 * current wave, and delivers notifications. It returns the new progress and the actions for the workflow to
 * execute.
 */

/** One observation of the runs listed by `runQueries` and of every metric. */
export interface TrainLook {
  readonly runs: Readonly<Record<string, SeenRun>>;
  readonly metrics: Readonly<Record<string, MetricVerdict>>;
  /**
   * When the observation started, in Unix milliseconds. Observing many runs can take a minute. The default is
   * the decision time.
   */
  readonly began?: number;
}

/** How long a finished train keeps trying to deliver its remaining notifications. */
const finalDeliveryMs = 900_000;
/**
 * An unrelated run that lasts this long is reported as possibly stuck. For example, an aborted train may have
 * left it paused.
 */
const stuckAfterMs = 86_400_000;
/**
 * The minimum interval between notifications about individual clusters, and the delay before a standstill is
 * reported.
 */
const notifyIntervalMs = 3_600_000;

/**
 * Returns the train's next decision, or `undefined` if nothing changed. The function is pure but runs in an
 * activity, so changes to its logic never affect replay.
 * @param now The current time in Unix milliseconds.
 */
export function decide(
  train: Train,
  observation: TrainLook,
  now: number,
  digest: Turn['digest'],
): TrainDecision | undefined {
  const draft = beginTurn(train, now, digest);
  const { progress, actions } = draft;
  if (progress.endedAt === undefined) {
    learn(draft, observation.runs, observation.began ?? now);
    const indexed = callRoll(draft);
    advanceTrain(indexed, observation);
    noteSpans(indexed);
    abridge(indexed);
  }
  deliver(draft);
  if (progress.endedAt !== undefined && actions.length + train.underway.length === 0) {
    if (progress.outbox.length === 0 || now - Date.parse(progress.endedAt) > finalDeliveryMs)
      progress.isOver = true;
  }
  const hasChanged =
    actions.length + train.outcomes.length + Object.keys(progress.clusters).length > 0 ||
    JSON.stringify(progress) !== JSON.stringify({ ...train.progress, clusters: {} });
  return hasChanged ? { progress, actions } : undefined;
}

function advanceTrain(draft: CalledTurn, { runs, metrics }: TrainLook): void {
  const { train, progress } = draft;
  const { paused, aborted } = train.wanted;
  halt(draft, metrics);
  steerRuns(draft);
  progress.approval = undefined;
  const halted = isHalted({ ...train, progress });
  if (halted)
    progress.waits.push({
      kind: 'halt',
      text: progress.halt?.causes.join('; ') ?? '',
      commands: haltCommands(draft),
    });
  if (paused) {
    const text = `requested by ${paused.by}${paused.reason === '' ? '' : ` (${paused.reason})`}`;
    progress.waits.push({ kind: 'pause', text, commands: [`rollgate train resume ${train.spec.name}`] });
  }
  const checksPass = checkObservations(draft, runs);
  const isComplete = !aborted && advanceWaves(draft, checksPass && !halted && !paused);
  reportStuckClusters(draft, halted);
  reportStandstill(draft);
  const inProgress = draft.notable
    .map((c) => progressOf(draft, c.name))
    .filter((p) => isInProgress(p.status));
  const isWorking = inProgress.some((p) => p.waits === undefined) || draft.occupied.size > 0;
  if (isComplete) {
    finishTrain(
      draft,
      train.fleet.clusters.some((c) => statusNow(draft, c.name) === 'skipped') ? 'incomplete' : 'completed',
    );
    return;
  }
  // An aborted train still waits for runs that will continue automatically in their maintenance window.
  if (aborted && !isWorking && inProgress.every((p) => p.waits?.phase !== 'waiting-for-window')) {
    finishTrain(draft, 'aborted');
    return;
  }
  progress.status = halted ? 'halted' : paused ? 'paused' : isWorking ? 'running' : 'waiting';
  if (aborted) progress.forecast = undefined;
  else foresee(draft);
}

/**
 * Records a wait for unreadable runs and for each failing or unavailable metric. Returns true if there are
 * none, so that runs may start.
 */
function checkObservations(draft: Turn, runs: TrainLook['runs']): boolean {
  const { waits, metrics } = draft.progress;
  const count = waits.length;
  const unreadable = Object.keys(runs).filter((name) => runs[name]?.kind === 'unknown');
  const reason = unreadable.map((name) => runs[name]).find((run) => run?.kind === 'unknown')?.why;
  if (reason !== undefined)
    waits.push({
      kind: 'unknown',
      isStandstill: true,
      text: `no new runs can start because the run status of ${some(unreadable)} could not be read from Temporal: ${reason}`,
    });
  for (const [name, { verdict, observed }] of Object.entries(metrics)) {
    const detail = verdict === 'bad' ? observed : `unavailable: ${observed}`;
    waits.push({
      kind: 'metric',
      isStandstill: true,
      text: `no new runs can start because metric "${name}" is ${detail}`,
    });
  }
  return waits.length === count;
}

/** Notifies operators once when an open-ended wait has lasted for an hour. */
function reportStandstill(draft: Turn): void {
  const { progress, now, at } = draft;
  const wait = progress.waits.find((w) => w.isStandstill);
  const { since = at, isTold: isReported } = progress.standstill ?? {};
  const isDue = wait && !isReported && now - Date.parse(since) >= notifyIntervalMs;
  if (isDue)
    send(
      draft,
      'needs-person',
      `since/${since}`,
      `has been waiting since ${told(draft, Date.parse(since))}: ${wait.text}`,
      wait.commands,
    );
  progress.standstill = wait && { since, isTold: isDue ? true : isReported };
}

/**
 * Advances the first wave that has not finished its runs and soak period. Returns true if the train can
 * complete.
 */
function advanceWaves(draft: CalledTurn, mayContinue: boolean): boolean {
  const { train, progress, now, at } = draft;
  for (const wave of train.spec.waves) {
    const { members, pending, unfinished } = draft.waves.get(wave.name) ?? emptyWave();
    let record = own(progress.waves, wave.name);
    progress.wave = wave.name;
    if (unfinished > 0) {
      // A skipped cluster was retried after the wave finished. The soak period must restart after that run.
      if (record?.doneAt !== undefined)
        progress.waves[wave.name] = { ...record, doneAt: undefined, soakedAt: undefined };
      workOn(draft, wave, pending, mayContinue);
      return false;
    }
    if (record?.soakedAt !== undefined) continue;
    const doneAt = record?.doneAt ?? at;
    const soakEnds = Date.parse(doneAt) + (members.length === 0 ? 0 : wave.soak);
    if (record?.doneAt === undefined && members.length > 0) {
      const text = `wave ${wave.name} (${summarizeStatuses(draft, members)})${wave.soak > 0 ? `; the soak period ends ${told(draft, soakEnds)}` : ''}`;
      note(draft, `Finished ${text}`);
      send(draft, 'wave-done', `${wave.name}/${doneAt}`, `finished ${text}`);
    }
    record = progress.waves[wave.name] = { ...record, doneAt };
    if (now < soakEnds)
      progress.waits.push({
        kind: 'soak',
        text: `the soak period of wave ${wave.name} ends ${told(draft, soakEnds)}`,
        until: iso(soakEnds),
      });
    if (now < soakEnds || !mayContinue) return false;
    progress.waves[wave.name] = { ...record, soakedAt: at };
  }
  progress.wave = undefined;
  return mayContinue;
}

/**
 * Records the clusters that need an operator, and sends a notification about new ones at most once per hour.
 */
function reportStuckClusters(draft: CalledTurn, halted: boolean): void {
  const { progress, now, at } = draft;
  const stuck = draft.notable.flatMap(({ name }) => {
    const cluster = progressOf(draft, name);
    const needsOperator =
      cluster.waits?.phase === 'waiting-for-approval' ||
      (cluster.waits?.phase === 'paused' && cluster.heldFor === undefined);
    if (statusNow(draft, name) === 'skipped') return [];
    if (now - Date.parse(cluster.busySince ?? '') >= stuckAfterMs)
      return [
        {
          name,
          ...cluster,
          why: 'a run that this train did not start has been in progress for at least a day and may be stuck',
        },
      ];
    return needsOperator || isTroubled(cluster) ? [{ name, ...cluster }] : [];
  });
  const [first] = stuck;
  if (!first) return;
  const text = `${some(stuck.map((c) => c.name))} ${plural(stuck.length, 'needs', 'need')} attention`;
  const help = helpFor(draft);
  const commands = help.length > 0 ? help : [`rollgate status ${first.name}`];
  if (!halted) progress.waits.push({ kind: 'person', text, commands });
  const unreported = stuck.filter((c) => c.known?.includes('told') !== true);
  const [example] = unreported;
  if (!example || halted || now - Date.parse(progress.toldAt ?? '') < notifyIntervalMs) return;
  progress.toldAt = at;
  for (const { name, known = [] } of unreported) change(draft, name, { known: [...known, 'told'] });
  send(
    draft,
    'needs-person',
    at,
    `reports that ${text}. ${example.name}: ${whyOf(example.name, example)}`,
    commands,
  );
}

function summarizeStatuses(draft: Turn, clusters: readonly TrainCluster[]): string {
  const labels = {
    done: 'upgraded',
    already: 'already up to date',
    skipped: 'skipped',
    failed: 'failed',
    refused: 'refused',
    running: 'in progress',
    pending: 'not started',
  };
  const statuses = clusters.map(({ name }) => statusNow(draft, name));
  return Object.entries(labels)
    .map(([status, label]) => ({ label, count: statuses.filter((s) => s === status).length }))
    .flatMap(({ label, count }) => (count > 0 ? [`${count} ${label}`] : []))
    .join(', ');
}

const endingLabels: Readonly<Record<TrainEnding, string>> = {
  completed: 'completed',
  incomplete: 'finished with skipped clusters',
  aborted: 'was aborted',
};

function finishTrain(draft: Turn, ending: TrainEnding): void {
  const { train, progress, at } = draft;
  const { clusters } = train.fleet;
  const unfinished = clusters.filter((c) => isInProgress(statusNow(draft, c.name))).map((c) => c.name);
  const waiting =
    unfinished.length === 0
      ? ''
      : `; ${some(unfinished)} still ${plural(unfinished.length, 'has a run', 'have runs')} waiting for an operator`;
  const lost = progress.lost === undefined ? '' : `; ${counted(progress.lost, 'acknowledged write')} lost`;
  const text = `${endingLabels[ending]} (${counted(clusters.length, 'cluster')}: ${summarizeStatuses(draft, clusters)})${lost}${waiting}`;
  Object.assign(progress, { status: ending, endedAt: at, waits: [], forecast: undefined });
  send(draft, 'ended', ending, text);
  // This event must be the last, because the workflow uses it as its closing message.
  note(draft, `Train ${text}`);
}
