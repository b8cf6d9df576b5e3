import type { Phase } from '../../run/status.js';
import { progressIn, type TrainSpan } from '../state.js';
import type { CalledTurn } from './roll-call.js';
import { iso, progressOf } from './turn.js';

/** Of the train and of its runs each: six weeks have some thirty closed windows. */
const keptSpans = 80;

const ofTrain = ['halt', 'pause', 'approval', 'window', 'metric'] as const;

const ofPhase: Readonly<Partial<Record<Phase, TrainSpan['kind']>>> = {
  blocked: 'blocked',
  paused: 'pause',
  'waiting-for-approval': 'approval',
  'waiting-for-window': 'window',
};

const keyOf = ({ kind, cluster = '' }: Pick<TrainSpan, 'kind' | 'cluster'>): string => `${kind} ${cluster}`;

/** End the waits that are over, begin the new ones, and keep a failed run, which a retry would wipe out. */
export function noteSpans(turn: CalledTurn): void {
  const { train, progress, at } = turn;
  const now: TrainSpan[] = ofTrain
    .filter((kind) => progress.waits.some((w) => w.kind === kind))
    .map((kind) => ({ kind, from: at }));
  const failed: TrainSpan[] = [];
  for (const { name: cluster } of turn.notable) {
    const { status, waits, startedAt: from, tookMs = 0 } = progressOf(turn, cluster);
    const kind = waits && progress.endedAt === undefined ? ofPhase[waits.phase] : undefined;
    if (kind) now.push({ kind, cluster, from: at });
    if (status === 'failed' && from !== undefined && progressIn(train, cluster).status !== 'failed')
      failed.push({ kind: 'failed', cluster, from, to: iso(Date.parse(from) + tookMs) });
  }
  const { spans = [] } = progress;
  const open = new Set(spans.filter((s) => s.to === undefined).map(keyOf));
  const goOn = new Set(now.map(keyOf));
  const all = [
    ...spans.map((s) => (s.to !== undefined || goOn.has(keyOf(s)) ? s : { ...s, to: at })),
    ...failed,
    ...now.filter((s) => !open.has(keyOf(s))),
  ];
  // One that goes on stays, or the next look would begin it anew, and be news.
  const oldest = (isOfRun: boolean) =>
    all.filter((s) => s.to !== undefined && (s.cluster !== undefined) === isOfRun).slice(0, -keptSpans);
  const dropped = new Set([...oldest(true), ...oldest(false)]);
  if (all.length > 0) progress.spans = all.filter((s) => !dropped.has(s));
}
