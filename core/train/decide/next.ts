import type { RunObservation, Train, TrainCluster, TrainDecision, TrainEnding } from '../state.js';
import { isHalted, isInProgress, getOwn, attentionReason } from '../state.js';
import { counted, plural } from '../../format.js';
import { shortList } from '../text.js';
import { trimFailures } from './trim-failures.js';
import { updateForecast } from './forecast.js';
import {
  haltIfNeeded,
  haltCommands,
  recoveryCommands,
  isFailedOrBlocked,
  type MetricVerdict,
  syncRuns,
} from './halt.js';
import { updateProgress } from './update-progress.js';
import { deliverNotifications, queueNotification } from './messages.js';
import { type IndexedDraft, indexClusters, emptyWave } from './index-clusters.js';
import { recordSpans } from './spans.js';
import {
  createDraft,
  updateCluster,
  iso,
  logEvent,
  progressOf,
  currentStatus,
  formatTrainTime,
  type Draft,
} from './draft.js';
import { advanceWave } from './wave.js';

/*
 * The entry point for the decisions of a release train, which upgrades many clusters in waves. A decision
 * updates the progress of each cluster, halts the train if necessary, pauses or resumes runs, advances the
 * current wave, and delivers notifications. It returns the new progress and the actions for the workflow to
 * execute.
 *
 * A run is the upgrade workflow of one cluster. A decision reads `draft.train` (with operator requests in
 * `wanted`) and writes `draft.progress`. It recomputes the displayed reasons for waiting (`progress.waits`)
 * and the status, for which the first matching row applies:
 *
 *   completed   All waves are over and nothing blocks the train (`incomplete` if clusters were skipped).
 *   aborted     An operator aborted the train, and no run can continue automatically.
 *   halted      A failure or metric stopped the train, and no operator has resumed it.
 *   paused      An operator paused the train.
 *   running     A run is working (it has no `waits`), or a cluster has an action in flight (`occupied`).
 *   waiting     Otherwise.
 *
 * The first two rows set `endedAt`. Later decisions only deliver notifications, until `isOver` closes the
 * workflow. `draft.notable` limits scans to the clusters that are in progress or have a problem.
 */

/** One observation of the runs listed by `runQueries` and of every metric. */
export interface TrainObservation {
  readonly runs: Readonly<Record<string, RunObservation>>;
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
const stuckReason =
  'a run that this train did not start has been in progress for at least a day and may be stuck';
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
  observation: TrainObservation,
  now: number,
  digest: Draft['digest'],
): TrainDecision | undefined {
  const draft = createDraft(train, now, digest);
  const { progress, actions } = draft;
  if (progress.endedAt === undefined) {
    updateProgress(draft, observation.runs, observation.began ?? now);
    const indexed = indexClusters(draft);
    advanceTrain(indexed, observation);
    // Update the report's timeline, then drop excess failure details to bound the size of the state.
    recordSpans(indexed);
    trimFailures(indexed);
  }
  deliverNotifications(draft);
  if (progress.endedAt !== undefined && actions.length + train.underway.length === 0) {
    if (progress.outbox.length === 0 || now - Date.parse(progress.endedAt) > finalDeliveryMs)
      progress.isOver = true;
  }
  const hasChanged =
    actions.length + train.outcomes.length + Object.keys(progress.clusters).length > 0 ||
    JSON.stringify(progress) !== JSON.stringify({ ...train.progress, clusters: {} });
  return hasChanged ? { progress, actions } : undefined;
}

function advanceTrain(draft: IndexedDraft, { runs, metrics }: TrainObservation): void {
  const { train, progress } = draft;
  const { paused, aborted } = train.wanted;
  haltIfNeeded(draft, metrics);
  syncRuns(draft);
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
    const hasSkipped = train.fleet.clusters.some((c) => currentStatus(draft, c.name) === 'skipped');
    finishTrain(draft, hasSkipped ? 'incomplete' : 'completed');
    return;
  }
  // An aborted train still waits for runs that will continue automatically in their maintenance window.
  if (aborted && !isWorking && inProgress.every((p) => p.waits?.phase !== 'waiting-for-window')) {
    finishTrain(draft, 'aborted');
    return;
  }
  progress.status = halted ? 'halted' : paused ? 'paused' : isWorking ? 'running' : 'waiting';
  if (aborted) progress.forecast = undefined;
  else updateForecast(draft);
}

/**
 * Records a wait for unreadable runs and for each failing or unavailable metric. Returns true if there are
 * none, so that runs may start.
 */
function checkObservations(draft: Draft, runs: TrainObservation['runs']): boolean {
  const { waits, metrics } = draft.progress;
  const count = waits.length;
  const unreadable = Object.keys(runs).filter((name) => runs[name]?.kind === 'unknown');
  const reason = unreadable.map((name) => runs[name]).find((run) => run?.kind === 'unknown')?.why;
  if (reason !== undefined)
    waits.push({
      kind: 'unknown',
      isStandstill: true,
      text: `no new runs can start because the run status of ${shortList(unreadable)} could not be read from Temporal: ${reason}`,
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
function reportStandstill(draft: Draft): void {
  const { progress, now, at } = draft;
  const wait = progress.waits.find((w) => w.isStandstill);
  const { since = at, isTold: isReported } = progress.standstill ?? {};
  const isDue = wait && !isReported && now - Date.parse(since) >= notifyIntervalMs;
  if (isDue)
    queueNotification(
      draft,
      'needs-person',
      `since/${since}`,
      `has been waiting since ${formatTrainTime(draft, Date.parse(since))}: ${wait.text}`,
      wait.commands,
    );
  progress.standstill = wait && { since, isTold: isDue ? true : isReported };
}

/**
 * Advances the first wave that has not finished its runs and soak period. Returns true if the train can
 * complete.
 *
 *   `doneAt`  `soakedAt`  state of the wave
 *   unset     unset       Not reached yet, or some clusters are neither upgraded nor skipped.
 *   set       unset       In the wait that follows its runs (`soak`), or the train cannot continue.
 *   set       set         The train has moved on.
 */
function advanceWaves(draft: IndexedDraft, mayContinue: boolean): boolean {
  const { train, progress, now, at } = draft;
  for (const wave of train.spec.waves) {
    const { members, pending, unfinished } = draft.waves.get(wave.name) ?? emptyWave();
    let record = getOwn(progress.waves, wave.name);
    progress.wave = wave.name;
    if (unfinished > 0) {
      // A skipped cluster was retried after the wave finished. The soak period must restart after that run.
      if (record?.doneAt !== undefined)
        progress.waves[wave.name] = { ...record, doneAt: undefined, soakedAt: undefined };
      advanceWave(draft, wave, pending, mayContinue);
      return false;
    }
    if (record?.soakedAt !== undefined) continue;
    const doneAt = record?.doneAt ?? at;
    const soakEnds = Date.parse(doneAt) + (members.length === 0 ? 0 : wave.soak);
    if (record?.doneAt === undefined && members.length > 0) {
      const text = `wave ${wave.name} (${summarizeStatuses(draft, members)})${wave.soak > 0 ? `; the soak period ends ${formatTrainTime(draft, soakEnds)}` : ''}`;
      logEvent(draft, `Finished ${text}`);
      queueNotification(draft, 'wave-done', `${wave.name}/${doneAt}`, `finished ${text}`);
    }
    record = progress.waves[wave.name] = { ...record, doneAt };
    if (now < soakEnds)
      progress.waits.push({
        kind: 'soak',
        text: `the soak period of wave ${wave.name} ends ${formatTrainTime(draft, soakEnds)}`,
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
function reportStuckClusters(draft: IndexedDraft, halted: boolean): void {
  const { progress, now, at } = draft;
  const stuck = draft.notable.flatMap(({ name }) => {
    const cluster = progressOf(draft, name);
    // `heldFor` is set if the train paused the run, in which case the train also resumes it.
    const needsOperator =
      cluster.waits?.phase === 'waiting-for-approval' ||
      (cluster.waits?.phase === 'paused' && cluster.heldFor === undefined);
    if (currentStatus(draft, name) === 'skipped') return [];
    if (now - Date.parse(cluster.busySince ?? '') >= stuckAfterMs)
      return [{ name, ...cluster, why: stuckReason }];
    return needsOperator || isFailedOrBlocked(cluster) ? [{ name, ...cluster }] : [];
  });
  const [first] = stuck;
  if (!first) return;
  const text = `${shortList(stuck.map((c) => c.name))} ${plural(stuck.length, 'needs', 'need')} attention`;
  const help = recoveryCommands(draft);
  const commands = help.length > 0 ? help : [`rollgate status ${first.name}`];
  if (!halted) progress.waits.push({ kind: 'person', text, commands });
  // `told` marks a cluster as reported, and `toldAt` is the time of the last notification. A missing time
  // parses as NaN, which makes its comparison false.
  const unreported = stuck.filter((c) => c.known?.includes('told') !== true);
  const [example] = unreported;
  if (!example || halted || now - Date.parse(progress.toldAt ?? '') < notifyIntervalMs) return;
  progress.toldAt = at;
  for (const { name, known = [] } of unreported) updateCluster(draft, name, { known: [...known, 'told'] });
  queueNotification(
    draft,
    'needs-person',
    at,
    `reports that ${text}. ${example.name}: ${attentionReason(example.name, example)}`,
    commands,
  );
}

function summarizeStatuses(draft: Draft, clusters: readonly TrainCluster[]): string {
  const labels = {
    done: 'upgraded',
    already: 'already up to date',
    skipped: 'skipped',
    failed: 'failed',
    refused: 'refused',
    running: 'in progress',
    pending: 'not started',
  };
  const statuses = clusters.map(({ name }) => currentStatus(draft, name));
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

function finishTrain(draft: Draft, ending: TrainEnding): void {
  const { train, progress, at } = draft;
  const { clusters } = train.fleet;
  const unfinished = clusters.filter((c) => isInProgress(currentStatus(draft, c.name))).map((c) => c.name);
  const waiting =
    unfinished.length === 0
      ? ''
      : `; ${shortList(unfinished)} still ${plural(unfinished.length, 'has a run', 'have runs')} waiting for an operator`;
  const lost = progress.lost === undefined ? '' : `; ${counted(progress.lost, 'acknowledged write')} lost`;
  const text = `${endingLabels[ending]} (${counted(clusters.length, 'cluster')}: ${summarizeStatuses(draft, clusters)})${lost}${waiting}`;
  Object.assign(progress, { status: ending, endedAt: at, waits: [], forecast: undefined });
  queueNotification(draft, 'ended', ending, text);
  // This event must be the last, because the workflow uses it as its closing message.
  logEvent(draft, `Train ${text}`);
}
