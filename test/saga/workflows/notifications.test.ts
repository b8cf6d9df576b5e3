import { beforeAll, expect, it } from 'vitest';
import type { RunMessage } from '../../../core/hooks/run-message.js';
import { outcomeOf, type RunState } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';
import { serveHttp } from '../../support/hooks/http-server.js';
import { createShortHistoryHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createShortHistoryHarness();
  return () => harness.close();
});

const failures = ({ timeline }: RunState): string[] =>
  timeline.filter((e) => e.kind === 'failure').map((e) => e.text);

it('notifies once when a run needs approval, is blocked and ends', async () => {
  const { url, bodies } = await serveHttp<RunMessage>();
  const notify = [{ webhook: url }, { webhook: url }];
  const run = await harness.start(new Model(), { notify, approvals: { before: ['switchover'] } });
  for (const [i, control] of ['reject', 'retry', 'approve'].entries()) {
    await expect.poll(bodies).toHaveLength(i + 1);
    await run.handle.signal(control);
  }
  const state = await run.result();
  expect(await run.continued()).toBe(true);
  expect(bodies()).toMatchObject([
    { kind: 'approval-wanted', run: { approval: { step: 'switchover/default' } } },
    { kind: 'blocked', run: { failure: { code: 'APPROVAL_REJECTED' } } },
    { kind: 'approval-wanted' },
    { kind: 'ended', run: { outcome: 'completed', writes: { lost: 0 } } },
  ]);
  expect(bodies()[0]?.commands?.at(-1)).toContain(`--plan-hash ${String(state.plan?.hash)}`);
  expect(new Set(bodies().map((m) => m.id)).size).toBe(4);
});

it('does not repeat a notification when a waiting run resumes from its stored state', async () => {
  const { url, bodies } = await serveHttp<RunMessage>();
  const [model, upgrade] = [new Model(), { notify: [{ webhook: url }], approvals: { before: ['start'] } }];
  const first = await harness.start(model, upgrade);
  const state = await first.until('has notified', (s) => s.notification?.pending.length === 0);
  await first.handle.signal('abort');
  await first.result();
  const second = await harness.start(model, upgrade, { state: { ...state, parked: { kind: 'approval' } } });
  await second.until('waits', (s) => s.status.kind === 'waiting-for-approval');
  await second.handle.signal('approve');
  await second.result();
  expect(bodies().map((m) => m.kind)).toEqual(['approval-wanted', 'ended', 'ended']);
});

it('notifies of a refused plan, and repeats the same message after Retry-After', async () => {
  const { url, requests } = await serveHttp<RunMessage>((_, n) =>
    n === 1 ? [429, '', { 'retry-after': '3' }] : [200],
  );
  await (await harness.start(new Model(), { to: '9.9', notify: [{ webhook: url }] })).result();
  const [first, second] = requests;
  expect(first?.body).toMatchObject({ kind: 'ended', run: { failure: { code: 'PLAN_REFUSED' } } });
  expect(second?.body).toEqual(first?.body);
  expect(Number(second?.at) - Number(first?.at)).toBeGreaterThan(2900);
});

it('notifies of the end of a pipeline only once', async () => {
  const { url, bodies } = await serveHttp<RunMessage>();
  await (
    await harness.pipe(new Model(), ['1.1', '1.2'], { upgrade: { notify: [{ webhook: url }] } })
  ).result();
  expect(bodies()).toMatchObject([{ kind: 'ended', run: { target: '1.2', outcome: 'completed' } }]);
  expect(bodies()[0]?.id).not.toContain('.');
});

it('records failed deliveries without delaying or failing the run', async () => {
  const { url, requests } = await serveHttp<RunMessage>(({ body }) =>
    body.kind === 'ended' ? [410, 'channel_is_archived'] : [503, 'overloaded', { 'retry-after': '3600' }],
  );
  const run = await harness.start(new Model(), {
    notify: [{ webhook: url }],
    approvals: { before: ['start'] },
  });
  await run.until('has failed to notify', (s) => failures(s).length > 0);
  await run.handle.signal('approve');
  const state = await run.result();
  expect([outcomeOf(state), requests.length]).toEqual(['completed', 2]);
  expect(failures(state)).toEqual([
    expect.stringContaining('overloaded'),
    expect.stringContaining('channel_is_archived'),
  ]);
});
