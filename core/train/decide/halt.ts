import { counted, duration } from '../../format.js';
import type { ClusterProgress, MetricProgress } from '../state.js';
import { isHalted, getOwn, attentionReason } from '../state.js';
import { clipText } from '../text.js';
import { queueNotification } from './messages.js';
import type { IndexedDraft } from './index-clusters.js';
import {
  addAction,
  calendarsDigest,
  calendarsOf,
  updateCluster,
  logEvent,
  progressOf,
  currentStatus,
  type Draft,
} from './draft.js';

/*
 * Halts a release train when writes are lost or when failures, write gaps or metrics exceed their limits. A
 * halted train starts no runs until an operator resumes it. This module also forwards halts, pauses and
 * schedule changes to the runs in progress.
 *
 * Each cluster has one run (upgrade workflow). Only clusters that are in progress or have a problem
 * (`draft.notable`) are examined. `draft.train` is the stored state, and changes go to `draft.progress`.
 *
 * The train is halted while `progress.halt.number` exceeds the last number that an operator resumed. The
 * halt record remains afterward. Each cause leaves a mark, so that it halts the train only once:
 *
 *   cause                                  mark                      removed when
 *   run lost test writes                   `lost` in its `known`     the cluster is retried
 *   gap between test writes was too long   `gap` in its `known`      the cluster is retried
 *   too many failed or blocked clusters    `failed` in each `known`  retried, or the run's phase changes
 *   metric stayed out of range             `hasHalted`               the metric is back in range
 */

export interface MetricVerdict {
  readonly verdict: 'fine' | 'bad' | 'unknown';
  /** The value and threshold, such as `3.1, above 2`, or the reason that the metric is unavailable. */
  readonly observed: string;
}

const maxCauses = 5;

const verdictLabels = { fine: 'back in range', bad: 'out of range', unknown: 'unavailable' } as const;

/**
 * Halts the train if there is a new cause. Each cause halts it only once, so that an operator can resume past
 * it.
 */
export function haltIfNeeded(draft: IndexedDraft, metrics: Readonly<Record<string, MetricVerdict>>): void {
  const { train, progress, at } = draft;
  const { lost, others } = collectClusterCauses(draft);
  const causes = [...lost, ...others, ...collectMetricCauses(draft, metrics)];
  if (causes.length === 0) return;
  const activeHalt = isHalted(train) ? progress.halt : undefined;
  // A resume request clears halts up to a number, so each new cause needs a higher one.
  const number = (progress.halt?.number ?? 0) + 1;
  // Lost writes come first, so that truncating the list does not hide them.
  const all = [...lost, ...(activeHalt?.causes ?? []), ...causes.slice(lost.length)];
  progress.halt = {
    number,
    at: activeHalt?.at ?? at,
    causes: all.slice(0, maxCauses),
    ...((lost.length > 0 || activeHalt?.hasLost) && { hasLost: true }),
  };
  const suffix = causes.length > maxCauses ? `; and ${causes.length - maxCauses} more` : '';
  const text = `${causes.slice(0, maxCauses).join('; ')}${suffix}`;
  logEvent(draft, `Halted the train: ${text}`);
  // If the train is already halted, only a lost write triggers another notification.
  if (!activeHalt || lost.length > 0)
    queueNotification(draft, 'halted', String(number), `is halted: ${text}`, haltCommands(draft));
}

/**
 * `refused` means that the plan failed its checks, and `blocked` that the run awaits an operator after a
 * failed step.
 */
export const isFailedOrBlocked = ({ status, waits }: ClusterProgress): boolean =>
  status === 'failed' || status === 'refused' || waits?.phase === 'blocked';

function collectClusterCauses(draft: IndexedDraft): { lost: string[]; others: string[] } {
  const { spec, fleet } = draft.train;
  const { failed, writeGap = Infinity } = spec.halt;
  const limit =
    typeof failed === 'number' ? failed : Math.ceil((fleet.clusters.length * Number.parseInt(failed)) / 100);
  const [lost, others, failing] = [[] as string[], [] as string[], [] as string[]];
  /** Marks a cause as handled and reported (`told`). Returns false if it was already marked. */
  const markHandled = (name: string, cause: 'failed' | 'lost' | 'gap'): boolean => {
    const { known = [] } = progressOf(draft, name);
    if (known.includes(cause)) return false;
    updateCluster(draft, name, { known: [...new Set([...known, cause, 'told' as const])] });
    return true;
  };
  for (const { name } of draft.notable) {
    const progress = progressOf(draft, name);
    const { lost: writes = 0, gapMs = 0 } = progress;
    if (writes > 0 && markHandled(name, 'lost')) {
      lost.push(`cluster ${name} lost ${counted(writes, 'acknowledged write')}`);
      // A lost write also fails the run, which must not count as a second cause.
      markHandled(name, 'failed');
    }
    if (gapMs > writeGap && markHandled(name, 'gap'))
      others.push(`cluster ${name} had a write gap of ${gapMs} ms (limit: ${duration(writeGap)})`);
    if (isFailedOrBlocked(progress) && currentStatus(draft, name) !== 'skipped') failing.push(name);
  }
  if (failing.length >= limit) {
    for (const name of failing.filter((cluster) => markHandled(cluster, 'failed'))) {
      const failure = progressOf(draft, name);
      others.push(
        clipText(
          `${failure.status === 'refused' ? `plan refused for ${name}` : name}: ${attentionReason(name, failure)}`,
        ),
      );
    }
  }
  return { lost, others };
}

/**
 * Stores the metric verdicts, and returns a cause for each metric that has been out of range for its `for`
 * period. Only a return to the range resets that period and allows another halt.
 */
function collectMetricCauses(draft: Draft, verdicts: Readonly<Record<string, MetricVerdict>>): string[] {
  const causes: string[] = [];
  const entries = draft.train.spec.halt.metrics.flatMap(
    ({ name, for: forMs }): [string, MetricProgress][] => {
      const { verdict, observed } = getOwn(verdicts, name) ?? {
        verdict: 'unknown',
        observed: 'the metric was not queried',
      };
      const previous = getOwn(draft.progress.metrics, name);
      if (verdict !== (previous?.verdict ?? 'fine'))
        logEvent(draft, `Metric "${name}" is ${verdictLabels[verdict]}: ${observed}`);
      if (verdict === 'fine') return [];
      const badSince = previous?.badSince ?? (verdict === 'bad' ? draft.at : undefined);
      const halts =
        verdict === 'bad' && !previous?.hasHalted && draft.now - Date.parse(badSince ?? '') >= forMs;
      if (halts) causes.push(clipText(`metric "${name}" is ${observed}`));
      // Keep the previous value until the verdict changes. Otherwise every sample would add a decision to the
      // workflow history.
      const shown = previous?.verdict === verdict ? previous.observed : clipText(observed);
      return [[name, { ...previous, verdict, observed: shown, badSince, ...(halts && { hasHalted: true }) }]];
    },
  );
  draft.progress.metrics = Object.fromEntries(entries);
  return causes;
}

/** Returns suggested commands for the first cluster that needs an operator. */
export function recoveryCommands(draft: IndexedDraft): string[] {
  const { name: train } = draft.train.spec;
  const first = draft.notable.find(
    ({ name }) => isFailedOrBlocked(progressOf(draft, name)) && currentStatus(draft, name) !== 'skipped',
  )?.name;
  if (first === undefined) return [];
  const { status, runId } = progressOf(draft, first);
  return [
    ...(runId === undefined && status === 'refused' ? [] : [`rollgate status ${first}`]),
    ...(status === 'running'
      ? []
      : [`rollgate train retry ${train} ${first}`, `rollgate train skip ${train} ${first} --reason …`]),
  ];
}

export const haltCommands = (draft: IndexedDraft): string[] => [
  ...recoveryCommands(draft),
  `rollgate train resume ${draft.train.spec.name}`,
];

/**
 * Adds the actions that pause (`hold`), resume (`release`) or reschedule runs to match the state of the
 * train.
 *
 * A cluster with an action in flight (`occupied`) is left for a later decision.
 *
 *   `stop`  `heldFor`                                          action
 *   set     `stop.key`                                         none
 *   set     unset, another key, or `?` (last action failed)    hold
 *   unset   set, including `?`                                 release, whose success clears `heldFor`
 */
export function syncRuns(draft: IndexedDraft): void {
  const { train, progress } = draft;
  const { paused } = train.wanted;
  const halted = isHalted({ ...train, progress }) ? progress.halt : undefined;
  // A lost write pauses runs even with `onHalt: finish`. A paused run stores `key` in `heldFor`.
  const stop =
    halted && (halted.hasLost || train.spec.onHalt === 'pause')
      ? { key: `halt ${halted.number}`, reason: `the train is halted: ${halted.causes[0] ?? ''}` }
      : paused && {
          key: `pause ${paused.revision}`,
          reason: `${paused.by} paused the train${paused.reason === '' ? '' : `: ${paused.reason}`}`,
        };
  for (const member of draft.notable) {
    const { name: cluster } = member;
    const { status, runId = '', heldFor, calendars: appliedCalendars } = progressOf(draft, cluster);
    if (status !== 'running' || draft.occupied.has(cluster)) continue;
    const calendars = calendarsDigest(draft, member);
    // Pause a run only once per halt or pause, so that an operator can resume it individually.
    if (stop && heldFor !== stop.key) {
      updateCluster(draft, cluster, { heldFor: stop.key });
      addAction(draft, {
        kind: 'hold',
        title: `Pause the run on ${cluster}`,
        cluster,
        runId,
        reason: clipText(stop.reason, 160),
      });
    } else if (appliedCalendars !== calendars) {
      // Reschedule before resuming, so that the run cannot continue into a new change freeze.
      const [, calendar] = calendarsOf(train, member);
      addAction(draft, {
        kind: 'reschedule',
        title: `Reschedule the run on ${cluster}`,
        cluster,
        runId,
        calendars,
        own: calendar,
      });
    } else if (!stop && heldFor !== undefined)
      addAction(draft, { kind: 'release', title: `Resume the run on ${cluster}`, cluster, runId });
  }
}
