import type { Phase } from '../../run/status.js';
import { storedProgress, type TrainSpan } from '../state.js';
import type { IndexedDraft } from './index-clusters.js';
import { iso, progressOf } from './draft.js';

/*
 * Records the periods (spans) in which a release train or one of its runs waited. The report draws its
 * timeline from them.
 *
 * A release train upgrades many clusters in waves, with one run (upgrade workflow) per cluster. Every
 * decision of the train calls this module. `progressOf` returns a cluster's progress after that decision, and
 * `storedProgress` before it. `draft.notable` lists the clusters that are in progress or have a problem. A
 * span without `to` is still open, and one without `cluster` applies to the whole train.
 */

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

const keyOf = ({ kind, cluster = '' }: Pick<TrainSpan, 'kind' | 'cluster'>): string => `${kind} ${cluster}`;

/**
 * Closes finished waits and opens new ones. Failed runs are recorded too, because a retry erases the
 * cluster's progress.
 */
export function recordSpans(draft: IndexedDraft): void {
  const { train, progress, at } = draft;
  const current: TrainSpan[] = trainWaitKinds
    .filter((kind) => progress.waits.some((w) => w.kind === kind))
    .map((kind) => ({ kind, from: at }));
  const failed: TrainSpan[] = [];
  for (const { name: cluster } of draft.notable) {
    const { status, waits, startedAt: from, tookMs = 0 } = progressOf(draft, cluster);
    const kind = waits && progress.endedAt === undefined ? kindByPhase[waits.phase] : undefined;
    if (kind) current.push({ kind, cluster, from: at });
    if (status === 'failed' && from !== undefined && storedProgress(train, cluster).status !== 'failed')
      failed.push({ kind: 'failed', cluster, from, to: iso(Date.parse(from) + tookMs) });
  }
  const { spans = [] } = progress;
  const open = new Set(spans.filter((s) => s.to === undefined).map(keyOf));
  const continuing = new Set(current.map(keyOf));
  const all = [
    ...spans.map((s) => (s.to !== undefined || continuing.has(keyOf(s)) ? s : { ...s, to: at })),
    ...failed,
    ...current.filter((s) => !open.has(keyOf(s))),
  ];
  // Never drop an open span. Every decision would reopen it and so report a change.
  const oldest = (isRunSpan: boolean) =>
    all.filter((s) => s.to !== undefined && (s.cluster !== undefined) === isRunSpan).slice(0, -maxSpans);
  const dropped = new Set([...oldest(true), ...oldest(false)]);
  if (all.length > 0) progress.spans = all.filter((s) => !dropped.has(s));
}
