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

/** One look: at the clusters that `asksOf` names, and at every metric. */
export interface TrainLook {
  readonly runs: Readonly<Record<string, SeenRun>>;
  readonly metrics: Readonly<Record<string, MetricVerdict>>;
  /** When the first run was asked for, ms since 1970; default: at the decision. A look at many may take a minute. */
  readonly began?: number;
}

/** How long a train that has ended tries to deliver its last messages, ms. */
const lastMessagesMs = 900_000;
/** A run of others that lasts longer may be forgotten, such as one that an aborted train has left paused, ms. */
const busyForMs = 86_400_000;
/** Between two messages about single clusters, ms. */
const tellEveryMs = 3_600_000;

/**
 * What a train does next. Pure, and asked in an activity: so new logic never meets an old history, and weeks are tested in
 * milliseconds.
 *
 * @param now ms since 1970
 * @returns `undefined`: nothing has changed
 */
export function decide(
  train: Train,
  look: TrainLook,
  now: number,
  digest: Turn['digest'],
): TrainDecision | undefined {
  const turn = beginTurn(train, now, digest);
  const { progress, actions } = turn;
  if (progress.endedAt === undefined) {
    learn(turn, look.runs, look.began ?? now);
    const called = callRoll(turn);
    goOn(called, look);
    noteSpans(called);
    abridge(called);
  }
  deliver(turn);
  if (progress.endedAt !== undefined && actions.length + train.underway.length === 0) {
    if (progress.outbox.length === 0 || now - Date.parse(progress.endedAt) > lastMessagesMs)
      progress.isOver = true;
  }
  const isNews =
    actions.length + train.outcomes.length + Object.keys(progress.clusters).length > 0 ||
    JSON.stringify(progress) !== JSON.stringify({ ...train.progress, clusters: {} });
  return isNews ? { progress, actions } : undefined;
}

function goOn(turn: CalledTurn, { runs, metrics }: TrainLook): void {
  const { train, progress } = turn;
  const { paused, aborted } = train.wanted;
  halt(turn, metrics);
  steerRuns(turn);
  progress.approval = undefined;
  const halted = isHalted({ ...train, progress });
  if (halted)
    progress.waits.push({
      kind: 'halt',
      text: progress.halt?.causes.join('; ') ?? '',
      commands: haltCommands(turn),
    });
  if (paused) {
    const text = `requested by ${paused.by}${paused.reason === '' ? '' : ` (${paused.reason})`}`;
    progress.waits.push({ kind: 'pause', text, commands: [`rollgate train resume ${train.spec.name}`] });
  }
  const isKnown = waitForTheUnknown(turn, runs);
  const isThrough = !aborted && throughWaves(turn, isKnown && !halted && !paused);
  waitForPeople(turn, halted);
  tellOfStandstill(turn);
  const inProgress = turn.notable.map((c) => progressOf(turn, c.name)).filter((p) => isInProgress(p.status));
  const works = inProgress.some((p) => p.waits === undefined) || turn.occupied.size > 0;
  if (isThrough) {
    end(
      turn,
      train.fleet.clusters.some((c) => statusNow(turn, c.name) === 'skipped') ? 'incomplete' : 'completed',
    );
    return;
  }
  // A run that waits for its window goes on by itself.
  if (aborted && !works && inProgress.every((p) => p.waits?.phase !== 'waiting-for-window')) {
    end(turn, 'aborted');
    return;
  }
  progress.status = halted ? 'halted' : paused ? 'paused' : works ? 'running' : 'waiting';
  if (aborted) progress.forecast = undefined;
  else foresee(turn);
}

/** What is not known starts nothing, and neither does a metric that is bad. @returns whether there is none of it */
function waitForTheUnknown(turn: Turn, runs: TrainLook['runs']): boolean {
  const { waits, metrics } = turn.progress;
  const count = waits.length;
  const dark = Object.keys(runs).filter((name) => runs[name]?.kind === 'unknown');
  const why = dark.map((name) => runs[name]).find((seen) => seen?.kind === 'unknown')?.why;
  if (why !== undefined)
    waits.push({
      kind: 'unknown',
      isStandstill: true,
      text: `no new runs can start because the run status of ${some(dark)} could not be read from Temporal: ${why}`,
    });
  for (const [name, { verdict, observed }] of Object.entries(metrics)) {
    const how = verdict === 'bad' ? observed : `unavailable: ${observed}`;
    waits.push({
      kind: 'metric',
      isStandstill: true,
      text: `no new runs can start because metric "${name}" is ${how}`,
    });
  }
  return waits.length === count;
}

function tellOfStandstill(turn: Turn): void {
  const { progress, now, at } = turn;
  const wait = progress.waits.find((w) => w.isStandstill);
  const { since = at, isTold } = progress.standstill ?? {};
  const isDue = wait && !isTold && now - Date.parse(since) >= tellEveryMs;
  if (isDue)
    send(
      turn,
      'needs-person',
      `since/${since}`,
      `has been waiting since ${told(turn, Date.parse(since))}: ${wait.text}`,
      wait.commands,
    );
  progress.standstill = wait && { since, isTold: isDue ? true : isTold };
}

/** Pass the waves that are over, and work on the first that is not. @returns whether all are over */
function throughWaves(turn: CalledTurn, mayGoOn: boolean): boolean {
  const { train, progress, now, at } = turn;
  for (const wave of train.spec.waves) {
    const { members, pending, unfinished } = turn.waves.get(wave.name) ?? emptyWave();
    let record = own(progress.waves, wave.name);
    progress.wave = wave.name;
    if (unfinished > 0) {
      // A cluster that was skipped has got another attempt: the soak is that after the last run.
      if (record?.doneAt !== undefined)
        progress.waves[wave.name] = { ...record, doneAt: undefined, soakedAt: undefined };
      workOn(turn, wave, pending, mayGoOn);
      return false;
    }
    if (record?.soakedAt !== undefined) continue;
    const doneAt = record?.doneAt ?? at;
    const soakEnds = Date.parse(doneAt) + (members.length === 0 ? 0 : wave.soak);
    if (record?.doneAt === undefined && members.length > 0) {
      const text = `wave ${wave.name} (${tally(turn, members)})${wave.soak > 0 ? `; the soak period ends ${told(turn, soakEnds)}` : ''}`;
      note(turn, `Finished ${text}`);
      send(turn, 'wave-done', `${wave.name}/${doneAt}`, `finished ${text}`);
    }
    record = progress.waves[wave.name] = { ...record, doneAt };
    if (now < soakEnds)
      progress.waits.push({
        kind: 'soak',
        text: `the soak period of wave ${wave.name} ends ${told(turn, soakEnds)}`,
        until: iso(soakEnds),
      });
    if (now < soakEnds || !mayGoOn) return false;
    progress.waves[wave.name] = { ...record, soakedAt: at };
  }
  progress.wave = undefined;
  return mayGoOn;
}

/** Clusters that stay as they are until somebody does something. People are told of new ones, and not more than once an hour. */
function waitForPeople(turn: CalledTurn, halted: boolean): void {
  const { progress, now, at } = turn;
  const needy = turn.notable.flatMap(({ name }) => {
    const of = progressOf(turn, name);
    const isAsking =
      of.waits?.phase === 'waiting-for-approval' ||
      (of.waits?.phase === 'paused' && of.heldFor === undefined);
    if (statusNow(turn, name) === 'skipped') return [];
    if (now - Date.parse(of.busySince ?? '') >= busyForMs)
      return [
        {
          name,
          ...of,
          why: 'a run that this train did not start has been in progress for at least a day and may be stuck',
        },
      ];
    return isAsking || isTroubled(of) ? [{ name, ...of }] : [];
  });
  const [first] = needy;
  if (!first) return;
  const text = `${some(needy.map((c) => c.name))} ${plural(needy.length, 'needs', 'need')} attention`;
  const help = helpFor(turn);
  const commands = help.length > 0 ? help : [`rollgate status ${first.name}`];
  if (!halted) progress.waits.push({ kind: 'person', text, commands });
  const untold = needy.filter((c) => c.known?.includes('told') !== true);
  const [news] = untold;
  if (!news || halted || now - Date.parse(progress.toldAt ?? '') < tellEveryMs) return;
  progress.toldAt = at;
  for (const { name, known = [] } of untold) change(turn, name, { known: [...known, 'told'] });
  send(turn, 'needs-person', at, `reports that ${text}. ${news.name}: ${whyOf(news.name, news)}`, commands);
}

function tally(turn: Turn, clusters: readonly TrainCluster[]): string {
  const words = {
    done: 'upgraded',
    already: 'already up to date',
    skipped: 'skipped',
    failed: 'failed',
    refused: 'refused',
    running: 'in progress',
    pending: 'not started',
  };
  const statuses = clusters.map(({ name }) => statusNow(turn, name));
  return Object.entries(words)
    .map(([status, word]) => ({ word, count: statuses.filter((s) => s === status).length }))
    .flatMap(({ word, count }) => (count > 0 ? [`${count} ${word}`] : []))
    .join(', ');
}

const endingLabels: Readonly<Record<TrainEnding, string>> = {
  completed: 'completed',
  incomplete: 'finished with skipped clusters',
  aborted: 'was aborted',
};

function end(turn: Turn, ending: TrainEnding): void {
  const { train, progress, at } = turn;
  const { clusters } = train.fleet;
  const left = clusters.filter((c) => isInProgress(statusNow(turn, c.name))).map((c) => c.name);
  const waiting =
    left.length === 0
      ? ''
      : `; ${some(left)} still ${plural(left.length, 'has a run', 'have runs')} waiting for an operator`;
  const lost = progress.lost === undefined ? '' : `; ${counted(progress.lost, 'acknowledged write')} lost`;
  const text = `${endingLabels[ending]} (${counted(clusters.length, 'cluster')}: ${tally(turn, clusters)})${lost}${waiting}`;
  Object.assign(progress, { status: ending, endedAt: at, waits: [], forecast: undefined });
  send(turn, 'ended', ending, text);
  // The last event is what the workflow closes with.
  note(turn, `Train ${text}`);
}
