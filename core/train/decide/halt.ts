import { counted, duration } from '../../format.js';
import { attentionReason, getOwn, isHalted, type MetricProgress } from '../state.js';
import { clipText } from '../text.js';
import { recordHaltCauseOnce } from './alerts.js';
import { type Draft, logEvent, progressOf } from './draft.js';
import type { IndexedDraft } from './index-clusters.js';
import { queueNotification } from './messages.js';
import { failedOrBlockedClusters, recoveryCommands } from './needs-operator.js';

export interface MetricVerdict {
  readonly verdict: 'fine' | 'bad' | 'unknown';
  /** The value and threshold, such as `3.1, above 2`, or the reason that the metric is unavailable. */
  readonly observed: string;
}

const notQueried: MetricVerdict = { verdict: 'unknown', observed: 'the metric was not queried' };

const maxCauses = 5;

const verdictLabels = { fine: 'back in range', bad: 'out of range', unknown: 'unavailable' } as const;

/** Each cause halts the train only once, so that an operator can resume past it. */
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

function collectClusterCauses(draft: IndexedDraft): { lost: string[]; others: string[] } {
  const { spec, fleet } = draft.train;
  const { failed, writeGap = Infinity } = spec.halt;
  const limit =
    typeof failed === 'number' ? failed : Math.ceil((fleet.clusters.length * Number.parseInt(failed)) / 100);
  const lost: string[] = [];
  const others: string[] = [];
  for (const { name } of draft.activeOrTroubled) {
    const { lost: lostWrites = 0, gapMs = 0 } = progressOf(draft, name);
    if (lostWrites > 0 && recordHaltCauseOnce(draft, name, 'lost')) {
      lost.push(`cluster ${name} lost ${counted(lostWrites, 'acknowledged write')}`);
      // A lost write also fails the run, which must not count as a second cause.
      recordHaltCauseOnce(draft, name, 'failed');
    }
    if (gapMs > writeGap && recordHaltCauseOnce(draft, name, 'gap'))
      others.push(`cluster ${name} had a write gap of ${gapMs} ms (limit: ${duration(writeGap)})`);
  }
  const failing = failedOrBlockedClusters(draft);
  if (failing.length < limit) return { lost, others };
  for (const name of failing) {
    if (!recordHaltCauseOnce(draft, name, 'failed')) continue;
    const failure = progressOf(draft, name);
    const subject = failure.status === 'refused' ? `plan refused for ${name}` : name;
    others.push(clipText(`${subject}: ${attentionReason(name, failure)}`));
  }
  return { lost, others };
}

/**
 * Stores the metric verdicts, and returns a cause for each metric that has been out of range for its `for`
 * period. Only a return to the range resets that period and allows another halt.
 */
function collectMetricCauses(draft: Draft, verdicts: Readonly<Record<string, MetricVerdict>>): string[] {
  const causes: string[] = [];
  const entries: [string, MetricProgress][] = [];
  for (const { name, for: toleratedMs } of draft.train.spec.halt.metrics) {
    const { verdict, observed } = getOwn(verdicts, name) ?? notQueried;
    const previous = getOwn(draft.progress.metrics, name);
    if (verdict !== (previous?.verdict ?? 'fine'))
      logEvent(draft, `Metric "${name}" is ${verdictLabels[verdict]}: ${observed}`);
    if (verdict === 'fine') continue;
    const badSince = previous?.badSince ?? (verdict === 'bad' ? draft.at : undefined);
    const halts =
      verdict === 'bad' && !previous?.hasHalted && draft.now - Date.parse(badSince ?? '') >= toleratedMs;
    if (halts) causes.push(clipText(`metric "${name}" is ${observed}`));
    // Keep the previous value until the verdict changes. Otherwise every sample would add a decision to the
    // workflow history.
    const shown = previous?.verdict === verdict ? previous.observed : clipText(observed);
    const metric = { ...previous, verdict, observed: shown, badSince };
    entries.push([name, halts ? { ...metric, hasHalted: true } : metric]);
  }
  draft.progress.metrics = Object.fromEntries(entries);
  return causes;
}

export const haltCommands = (draft: IndexedDraft): string[] => [
  ...recoveryCommands(draft),
  `rollgate train resume ${draft.train.spec.name}`,
];
