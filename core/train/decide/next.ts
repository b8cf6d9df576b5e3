import { counted, plural } from '../../format.js';
import type { RunObservation, Train, TrainCluster, TrainDecision, TrainEnding, TrainWait } from '../state.js';
import { awaitsFinalization, getOwn, isHalted, isInProgress } from '../state.js';
import { shortList } from '../text.js';
import type { Draft } from './draft.js';
import { createDraft, currentStatus, formatTrainTime, iso, logEvent, progressOf } from './draft.js';
import { updateForecast } from './forecast.js';
import { haltCommands, haltIfNeeded, type MetricVerdict } from './halt.js';
import { emptyWave, indexClusters, type IndexedDraft } from './index-clusters.js';
import { deliverNotifications, queueNotification } from './messages.js';
import { reportStandstill, reportStuckClusters } from './needs-operator.js';
import { recordSpans } from './spans.js';
import { syncRuns } from './sync-runs.js';
import { trimFailures } from './trim-failures.js';
import { updateProgress } from './update-progress.js';
import { advanceWave, finalizeWave } from './wave.js';
import { kindOfTrain, wordsOf } from '../operation.js';
import type { WaveSpec } from '../spec.js';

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

const finalDeliveryMs = 900_000;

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
  // A finished train stays open until its last notifications are delivered or given up.
  if (progress.endedAt !== undefined && actions.length + draft.actionsInFlight.length === 0) {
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
  const { paused, aborted } = draft.operatorRequests;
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
  const blockers = startBlockers(draft, runs);
  progress.waits.push(...blockers);
  const isComplete = !aborted && advanceWaves(draft, blockers.length === 0 && !halted && !paused);
  reportStuckClusters(draft);
  reportStandstill(draft);
  const inProgress = draft.activeOrTroubled
    .map((c) => progressOf(draft, c.name))
    .filter((p) => isInProgress(p.status));
  const isWorking = inProgress.some((p) => p.waits === undefined) || draft.clustersWithAction.size > 0;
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
  if (halted) progress.status = 'halted';
  else if (paused) progress.status = 'paused';
  else progress.status = isWorking ? 'running' : 'waiting';
  if (aborted) progress.forecast = undefined;
  else updateForecast(draft);
}

function startBlockers({ train, progress }: Draft, runs: TrainObservation['runs']): TrainWait[] {
  const waits: TrainWait[] = [];
  const blocked = kindOfTrain(train.spec).train.finalStep ? 'runs or finalizations' : 'runs';
  const block = (kind: TrainWait['kind'], cause: string) =>
    waits.push({ kind, isStandstill: true, text: `no new ${blocked} can start because ${cause}` });
  const unreadable = Object.keys(runs).filter((name) => runs[name]?.kind === 'unknown');
  const error = Object.values(runs).find((run) => run.kind === 'unknown')?.why;
  if (error !== undefined)
    block('unknown', `the run status of ${shortList(unreadable)} could not be read from Temporal: ${error}`);
  for (const [name, { verdict, observed }] of Object.entries(progress.metrics))
    block('metric', `metric "${name}" is ${verdict === 'bad' ? observed : `unavailable: ${observed}`}`);
  return waits;
}

/** Returns true if the train can complete. */
function advanceWaves(draft: IndexedDraft, mayContinue: boolean): boolean {
  const { train, progress, now, at } = draft;
  for (const wave of train.spec.waves) {
    const { members, pending, cutOver, unfinished } = draft.waves.get(wave.name) ?? emptyWave();
    let record = getOwn(progress.waves, wave.name);
    progress.wave = wave.name;
    if (unfinished > 0) {
      // A skipped cluster was retried after the wave finished. The soak period must restart after that run.
      if (record?.doneAt !== undefined)
        progress.waves[wave.name] = { ...record, doneAt: undefined, soakedAt: undefined };
      advanceWave(draft, wave, pending, mayContinue);
      return false;
    }
    const isSoakOver = record?.soakedAt !== undefined;
    if (isSoakOver && cutOver.length === 0) continue;
    const doneAt = record?.doneAt ?? at;
    const soakEnds = Date.parse(doneAt) + (members.length === 0 ? 0 : wave.soak);
    if (record?.doneAt === undefined && members.length > 0) announceWave(draft, wave, soakEnds);
    record = progress.waves[wave.name] = { ...record, doneAt };
    if (now < soakEnds)
      progress.waits.push({
        kind: 'soak',
        text: `the soak period of wave ${wave.name} ends ${formatTrainTime(draft, soakEnds)}`,
        until: iso(soakEnds),
      });
    if (now < soakEnds || !mayContinue) return false;
    finalizeWave(draft, wave, cutOver);
    if (cutOver.length > 0) return false;
    progress.waves[wave.name] = { ...record, soakedAt: at };
  }
  progress.wave = undefined;
  return mayContinue;
}

function announceWave(draft: IndexedDraft, { name, soak }: WaveSpec, soakEnds: number): void {
  const { members, cutOver } = draft.waves.get(name) ?? emptyWave();
  const text = `${cutOver.length > 0 ? 'the cutovers of ' : ''}wave ${name} (${summarizeStatuses(draft, members)})${soak > 0 ? `; the soak period ends ${formatTrainTime(draft, soakEnds)}` : ''}`;
  logEvent(draft, `Finished ${text}`);
  queueNotification(draft, 'wave-done', `${name}/${draft.at}`, `finished ${text}`);
}

function summarizeStatuses(draft: Draft, clusters: readonly TrainCluster[]): string {
  const labels = {
    done: wordsOf(draft.train.spec).done,
    already: 'already up to date',
    skipped: 'skipped',
    failed: 'failed',
    refused: 'refused',
    awaited: 'awaiting finalization',
    running: 'in progress',
    pending: 'not started',
  };
  const statuses = clusters.map(({ name }) =>
    awaitsFinalization(progressOf(draft, name)) ? 'awaited' : currentStatus(draft, name),
  );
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
