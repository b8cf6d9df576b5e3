import { chaptersOf, type RunState, type TimelineEvent } from '../../core/index.js';
import { kindOf } from '../../core/kinds/registry.js';
import { stageText } from '../../core/pipeline/next-stage.js';
import { phaseOf } from '../../core/run/status.js';
import { writesText } from '../../core/run/view.js';

/** Everything that a run has reported, of a pipeline that of its stages before as well. */
export const timelineOf = (state: RunState): TimelineEvent[] => chaptersOf(state).flatMap((c) => c.timeline);

export function eventLine(event: TimelineEvent): string {
  const place = [event.step, event.node].filter((p) => p !== undefined).join(' ');
  return `${event.at}  ${event.kind.padEnd(12)}  ${place === '' ? '' : `[${place}] `}${event.text}`;
}

/** One line on how a run stands or ended. */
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
 * Tells each event of a timeline once. Long timelines are thinned in their middle, so events are reported by what they
 * say, not by their number.
 */
export function createEventTeller<
  E extends Omit<TimelineEvent, 'kind'> & { readonly kind: string } = TimelineEvent,
>(): (timeline: readonly E[]) => E[] {
  const told = new Map<string, number>();
  return (timeline) => {
    const seen = new Map<string, number>();
    return timeline.filter((event) => {
      const key = JSON.stringify([event.at, event.kind, event.step, event.node, event.text]);
      const nth = (seen.get(key) ?? 0) + 1;
      seen.set(key, nth);
      if (nth <= (told.get(key) ?? 0)) return false;
      told.set(key, nth);
      return true;
    });
  };
}
