import { counted, duration } from '../../format.js';
import type { ClusterProgress, MetricProgress } from '../state.js';
import { isHalted, own, whyOf } from '../state.js';
import { clipped } from '../words.js';
import { send } from './messages.js';
import type { CalledTurn } from './roll-call.js';
import { act, calendarsDigest, calendarsOf, change, note, progressOf, statusNow, type Turn } from './turn.js';

export interface MetricVerdict {
  readonly verdict: 'fine' | 'bad' | 'unknown';
  /** `3.1, above 2`; of one that is not known, why. */
  readonly observed: string;
}

const shownCauses = 5;

const verdictLabels = { fine: 'back in range', bad: 'out of range', unknown: 'unavailable' } as const;

/** Halt for what is new. What has halted the train before does not again: a person has seen it, and let the train go on. */
export function halt(turn: CalledTurn, metrics: Readonly<Record<string, MetricVerdict>>): void {
  const { train, progress, at } = turn;
  const { lost, others } = causesInClusters(turn);
  const causes = [...lost, ...others, ...causesInMetrics(turn, metrics)];
  if (causes.length === 0) return;
  const before = isHalted(train) ? progress.halt : undefined;
  const number = (progress.halt?.number ?? 0) + 1;
  const all = [...lost, ...(before?.causes ?? []), ...causes.slice(lost.length)];
  progress.halt = {
    number,
    at: before?.at ?? at,
    causes: all.slice(0, shownCauses),
    ...((lost.length > 0 || before?.hasLost) && { hasLost: true }),
  };
  const more = causes.length > shownCauses ? `; and ${causes.length - shownCauses} more` : '';
  const text = `${causes.slice(0, shownCauses).join('; ')}${more}`;
  note(turn, `Halted the train: ${text}`);
  // While it is halted only a lost write is worth another message.
  if (!before || lost.length > 0)
    send(turn, 'halted', String(number), `is halted: ${text}`, haltCommands(turn));
}

export const isTroubled = ({ status, waits }: ClusterProgress): boolean =>
  status === 'failed' || status === 'refused' || waits?.phase === 'blocked';

function causesInClusters(turn: CalledTurn): { lost: string[]; others: string[] } {
  const { spec, fleet } = turn.train;
  const { failed, writeGap = Infinity } = spec.halt;
  const limit =
    typeof failed === 'number' ? failed : Math.ceil((fleet.clusters.length * Number.parseInt(failed)) / 100);
  const [lost, others, troubled] = [[] as string[], [] as string[], [] as string[]];
  /** @returns whether it is news */
  const count = (name: string, what: 'failed' | 'lost' | 'gap'): boolean => {
    const { known = [] } = progressOf(turn, name);
    if (known.includes(what)) return false;
    change(turn, name, { known: [...new Set([...known, what, 'told' as const])] });
    return true;
  };
  for (const { name } of turn.notable) {
    const progress = progressOf(turn, name);
    const { lost: writes = 0, gapMs = 0 } = progress;
    if (writes > 0 && count(name, 'lost')) {
      lost.push(`cluster ${name} lost ${counted(writes, 'acknowledged write')}`);
      count(name, 'failed');
    }
    if (gapMs > writeGap && count(name, 'gap'))
      others.push(`cluster ${name} had a write gap of ${gapMs} ms (limit: ${duration(writeGap)})`);
    if (isTroubled(progress) && statusNow(turn, name) !== 'skipped') troubled.push(name);
  }
  if (troubled.length >= limit) {
    for (const name of troubled.filter((each) => count(each, 'failed'))) {
      const its = progressOf(turn, name);
      others.push(
        clipped(`${its.status === 'refused' ? `plan refused for ${name}` : name}: ${whyOf(name, its)}`),
      );
    }
  }
  return { lost, others };
}

function causesInMetrics(turn: Turn, seen: Readonly<Record<string, MetricVerdict>>): string[] {
  const causes: string[] = [];
  const entries = turn.train.spec.halt.metrics.flatMap(({ name, for: forMs }): [string, MetricProgress][] => {
    const { verdict, observed } = own(seen, name) ?? {
      verdict: 'unknown',
      observed: 'the metric was not queried',
    };
    const was = own(turn.progress.metrics, name);
    if (verdict !== (was?.verdict ?? 'fine'))
      note(turn, `Metric "${name}" is ${verdictLabels[verdict]}: ${observed}`);
    if (verdict === 'fine') return [];
    const badSince = was?.badSince ?? (verdict === 'bad' ? turn.at : undefined);
    const halts = verdict === 'bad' && !was?.hasHalted && turn.now - Date.parse(badSince ?? '') >= forMs;
    if (halts) causes.push(clipped(`metric "${name}" is ${observed}`));
    // Each new figure would be news, and a turn of the workflow.
    const shown = was?.verdict === verdict ? was.observed : clipped(observed);
    return [[name, { ...was, verdict, observed: shown, badSince, ...(halts && { hasHalted: true }) }]];
  });
  turn.progress.metrics = Object.fromEntries(entries);
  return causes;
}

/** For the first cluster that a person has to look at. */
export function helpFor(turn: CalledTurn): string[] {
  const { name: train } = turn.train.spec;
  const first = turn.notable.find(
    ({ name }) => isTroubled(progressOf(turn, name)) && statusNow(turn, name) !== 'skipped',
  )?.name;
  if (first === undefined) return [];
  const { status, runId } = progressOf(turn, first);
  return [
    ...(runId === undefined && status === 'refused' ? [] : [`rollgate status ${first}`]),
    ...(status === 'running'
      ? []
      : [`rollgate train retry ${train} ${first}`, `rollgate train skip ${train} ${first} --reason …`]),
  ];
}

export const haltCommands = (turn: CalledTurn): string[] => [
  ...helpFor(turn),
  `rollgate train resume ${turn.train.spec.name}`,
];

/** Tell the runs in progress what they have not been told: to pause, to go on, or other windows. */
export function steerRuns(turn: CalledTurn): void {
  const { train, progress } = turn;
  const { paused } = train.wanted;
  const halted = isHalted({ ...train, progress }) ? progress.halt : undefined;
  const stop =
    halted && (halted.hasLost || train.spec.onHalt === 'pause')
      ? { key: `halt ${halted.number}`, reason: `the train is halted: ${halted.causes[0] ?? ''}` }
      : paused && {
          key: `pause ${paused.revision}`,
          reason: `${paused.by} paused the train${paused.reason === '' ? '' : `: ${paused.reason}`}`,
        };
  for (const each of turn.notable) {
    const { name: cluster } = each;
    const { status, runId = '', heldFor, calendars: has } = progressOf(turn, cluster);
    if (status !== 'running' || turn.occupied.has(cluster)) continue;
    const calendars = calendarsDigest(turn, each);
    // Once for each halt: a person who resumes the run meanwhile has the last word.
    if (stop && heldFor !== stop.key) {
      change(turn, cluster, { heldFor: stop.key });
      act(turn, {
        kind: 'hold',
        title: `Pause the run on ${cluster}`,
        cluster,
        runId,
        reason: clipped(stop.reason, 160),
      });
    } else if (has !== calendars) {
      // Before a release: the run must not go on into a freeze that is new.
      const [, own] = calendarsOf(train, each);
      act(turn, {
        kind: 'reschedule',
        title: `Reschedule the run on ${cluster}`,
        cluster,
        runId,
        calendars,
        own,
      });
    } else if (!stop && heldFor !== undefined)
      act(turn, { kind: 'release', title: `Resume the run on ${cluster}`, cluster, runId });
  }
}
