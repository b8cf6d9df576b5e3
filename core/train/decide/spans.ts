import type { Phase } from '../../run/status.js';
import { storedProgress, type TrainSpan } from '../state.js';
import { iso, progressOf } from './draft.js';
import type { IndexedDraft } from './index-clusters.js';

/* The report draws its timeline from these spans. */

/**
 * The limit on finished spans, applied separately to the train and to its runs. Six weeks contain about 30
 * waits for a window.
 */
const maxSpans = 80;

const trainWaitKinds = ['halt', 'pause', 'approval', 'window', 'metric'] as const;

const kindByPhase: Readonly<Partial<Record<Phase, TrainSpan['kind']>>> = {
  blocked: 'blocked',
  paused: 'pause',
  'waiting-for-approval': 'approval',
  'waiting-for-window': 'window',
};

const isOpen = ({ to }: TrainSpan): boolean => to === undefined;

const keyOf = ({ kind, cluster = '' }: Pick<TrainSpan, 'kind' | 'cluster'>): string => `${kind} ${cluster}`;

/** Failed runs are recorded too, because a retry erases the cluster's progress. */
export function recordSpans(draft: IndexedDraft): void {
  const { train, progress, at } = draft;
  const current: TrainSpan[] = trainWaitKinds
    .filter((kind) => progress.waits.some((w) => w.kind === kind))
    .map((kind) => ({ kind, from: at }));
  const failed: TrainSpan[] = [];
  for (const { name: cluster } of draft.activeOrTroubled) {
    const { status, waits, startedAt: from, tookMs = 0, finalization } = progressOf(draft, cluster);
    if (finalization === 'awaited') continue;
    const kind = waits && progress.endedAt === undefined ? kindByPhase[waits.phase] : undefined;
    if (kind) current.push({ kind, cluster, from: at });
    if (status === 'failed' && from !== undefined && storedProgress(train, cluster).status !== 'failed')
      failed.push({ kind: 'failed', cluster, from, to: iso(Date.parse(from) + tookMs) });
  }
  const { spans = [] } = progress;
  const open = new Set(spans.filter(isOpen).map(keyOf));
  const continuing = new Set(current.map(keyOf));
  const all = [
    ...spans.map((s) => (isOpen(s) && !continuing.has(keyOf(s)) ? { ...s, to: at } : s)),
    ...failed,
    ...current.filter((s) => !open.has(keyOf(s))),
  ];
  // Never drop an open span. Every decision would reopen it and so report a change.
  const finishedRunSpans = all.filter((s) => !isOpen(s) && s.cluster !== undefined);
  const finishedTrainSpans = all.filter((s) => !isOpen(s) && s.cluster === undefined);
  const dropped = new Set([finishedRunSpans, finishedTrainSpans].flatMap((list) => list.slice(0, -maxSpans)));
  if (all.length > 0) progress.spans = all.filter((s) => !dropped.has(s));
}
