import { chaptersOf, type ControlReply, type RunState, type TimelineEvent } from '../../core/index.js';
import { kindOf } from '../../core/kinds/registry.js';
import { stageText } from '../../core/pipeline/next-stage.js';
import { phaseOf } from '../../core/run/status.js';
import { writesText } from '../../core/run/view.js';
import { stepName } from '../../core/plan/step-name.js';
import { type DataProgress, percentOf } from '../../core/run/progress.js';

export const timelineOf = (state: RunState): TimelineEvent[] => chaptersOf(state).flatMap((c) => c.timeline);

type PrintableEvent = Omit<TimelineEvent, 'kind'> & { readonly kind: string };

const eventLabels: Readonly<Record<string, string>> = { migration: 'upgrade', compensation: 'cleanup' };

/** Formats an event with the time at which it happened, which can be earlier than the time at which it is printed. */
export function eventLine({ at, kind, step, node, text }: PrintableEvent): string {
  const scope = step === undefined ? [] : [stepName(step)];
  // Omit the node if the step ID already names it, as in `replace/pg-2`.
  if (node !== undefined && step?.endsWith(`/${node}`) !== true) scope.push(node);
  return `${at}  ${(eventLabels[kind] ?? kind).padEnd(10)}  ${scope.length === 0 ? '' : `[${scope.join(' ')}] `}${text}`;
}

export const acceptedText = (action: string, { effect }: ControlReply): string =>
  effect === 'already'
    ? `The ${action} request is already in effect.`
    : `Accepted the ${action} request. It takes effect ${effect.replace(/^at once/, 'immediately')}.`;

export function outcomeLine(state: RunState): string {
  const { run, status, writes } = state;
  const parts = [`${run.cluster}: ${phaseOf(state)}`];
  const stage = stageText(state);
  if (stage !== undefined) parts.push(stage);
  const brief = kindOf(state).brief?.(state);
  if (brief) parts.push(brief.text);
  if (status.failure) parts.push(`${status.failure.code}: ${status.failure.message}`);
  if (writes) parts.push(writesText(writes));
  return parts.join('; ');
}

/**
 * Returns a function that selects the events that it has not returned before. Events are identified by
 * content instead of by index, because a long timeline drops events from its middle.
 */
export function createEventTracker<E extends PrintableEvent = TimelineEvent>(): (
  timeline: readonly E[],
) => E[] {
  // Counts how often each event has been returned, so that a later, identical event still counts as new.
  const reported = new Map<string, number>();
  return (timeline) => {
    const occurrences = new Map<string, number>();
    return timeline.filter((event) => {
      // The workflow may correct the time of a switchover event that was first read from a heartbeat.
      const at = event.kind === 'switchover' ? undefined : event.at;
      const key = JSON.stringify([at, event.kind, event.step, event.node, event.text]);
      const nth = (occurrences.get(key) ?? 0) + 1;
      occurrences.set(key, nth);
      if (nth <= (reported.get(key) ?? 0)) return false;
      reported.set(key, nth);
      return true;
    });
  };
}

const progressIntervalMs = 60_000;

/**
 * Returns a function that selects the progress worth logging: at the first rate, at every 10%, when it becomes stale
 * or current, and otherwise one new measurement a minute.
 */
export function createProgressTracker(): (progress: readonly DataProgress[]) => DataProgress[] {
  const logged = new Map<string, { readonly stage: string; readonly at: number }>();
  return (progress) =>
    progress.filter((p) => {
      const stage = [Math.floor((percentOf(p) ?? 0) / 10), p.perSecond === undefined, p.isStale].join();
      const [last, at] = [logged.get(p.id), Date.parse(p.at)];
      if (last?.stage === stage && at - last.at < progressIntervalMs) return false;
      logged.set(p.id, { stage, at });
      return true;
    });
}
