import { describe, expect, it } from 'vitest';
import type { NodeChange, TimelineEvent } from '../../../core/index.js';
import { recordChanges } from '../../../workflows/engine/record.js';
import type { Run } from '../../../workflows/engine/run.js';
import { rolling } from '../../support/client/run-states.js';

const second = (n: number): string => `2020-01-01T00:00:0${n}.000Z`;

/** The activity was scheduled at second 1, and the workflow recorded a stall at second 3. */
function timelineAfter(...changes: NodeChange[]): TimelineEvent[] {
  const timeline: TimelineEvent[] = [
    { at: second(1), kind: 'switchover', text: 'Start' },
    { at: second(3), kind: 'failure', text: 'Stall' },
  ];
  recordChanges({ state: rolling({ timeline }) } as Run, 'switchover', changes, second(1));
  return timeline;
}

describe('R-SAGA-6: events reported by an activity', () => {
  it('are merged into the timeline in time order', () => {
    const timeline = timelineAfter(
      { node: 'a', text: 'Fence', isSentence: true, at: second(2) },
      { node: 'b', text: 'Promote', isSentence: true, at: second(4) },
      { node: 'b', text: 'Resume', isSentence: true, at: second(4) },
    );
    expect(timeline.map((e) => e.text)).toEqual(['Start', 'Fence', 'Stall', 'Promote', 'Resume']);
    expect(timeline.map((e) => e.at)).toEqual([1, 2, 3, 4, 4].map(second));
  });

  it("do not precede the activity if the worker's clock is behind", () => {
    expect(timelineAfter({ node: 'a', text: 'stopped', at: second(0) })[1]).toMatchObject({
      node: 'a',
      at: second(1),
    });
  });

  it.each([
    ['is missing, as from a released worker', undefined],
    ['is in the future', '2999-01-01T00:00:00.000Z'],
    ['is invalid', 'soon'],
  ])('use workflow time if their time %s', (_, at) => {
    const before = Date.now();
    const event = timelineAfter({ node: 'b', text: 'promoted, epoch 2', at }).at(-1);
    expect(event?.text).toBe('b promoted, epoch 2');
    expect(Date.parse(event?.at ?? '')).toBeGreaterThanOrEqual(before);
    expect(Date.parse(event?.at ?? '')).toBeLessThanOrEqual(Date.now());
  });
});
