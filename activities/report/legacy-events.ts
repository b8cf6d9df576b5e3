import type { TimelineEvent } from '../../core/index.js';
import { nodeStatuses } from '../../core/run/state.js';

const outcomes = ['completed', 'rolled-back', 'aborted', 'failed'] as const;

/**
 * Adds `status` and `outcome` to an event that was stored by release 4537821 or 7f9897c1. Those releases recorded both values
 * only in the event text, as `<node> <status>[: <reason>]` and `the run is <outcome>`.
 *
 * This is the only place where reports parse text. The patterns describe stored data, so never reword them.
 */
export function withStructuredFields(event: TimelineEvent): TimelineEvent {
  if (event.status !== undefined || event.outcome !== undefined) return event;
  const { kind, node, text } = event;
  if (kind === 'node' && node !== undefined) {
    const status = nodeStatuses.find((s) => text === `${node} ${s}` || text.startsWith(`${node} ${s}:`));
    return status === undefined ? event : { ...event, status };
  }
  const outcome = outcomes.find((o) => text === `the run is ${o}`);
  return outcome === undefined ? event : { ...event, outcome };
}
