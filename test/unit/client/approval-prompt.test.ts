import { expect, it, vi } from 'vitest';
import { promptForApproval } from '../../../client/cli/approval-prompt.js';
import { plan, rolling, waiting } from '../../support/client/run-states.js';

const forever = new Promise<never>(() => undefined);

it.each([
  { answer: ' Approve ', later: waiting(), isAnswered: true, approves: true },
  { answer: '', later: waiting(), isAnswered: true, approves: false },
  { answer: 'y', later: waiting(), isAnswered: false, approves: false },
  { answer: undefined, later: rolling(), isAnswered: false, approves: false },
])('the answer $answer approves the step: $approves', async ({ answer, later, isAnswered, approves }) => {
  const approve = vi.fn();
  const ask = () => answer ?? forever;
  const result = await promptForApproval(
    { context: { ask } } as never,
    { approve } as never,
    waiting(),
    (isEnd) => (isEnd(later) ? Promise.resolve() : forever),
  );
  expect(result).toBe(isAnswered);
  expect(approve.mock.calls).toMatchObject(
    approves ? [[{ step: 'switchover/default', planHash: plan.hash }]] : [],
  );
});
