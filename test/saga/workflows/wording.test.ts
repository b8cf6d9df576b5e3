import { afterAll, beforeAll, expect, it } from 'vitest';
import { awaitedApproval } from '../../../core/index.js';
import { describeChange } from '../../../core/run/wording.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

it.each(['none', 'haproxy'])(
  'the cleanup of a drain mentions routing only with a proxy: %s',
  async (kind) => {
    const model = Object.assign(new Model(), { routing: { kind }, unrouted: kind === 'none' });
    model.dyingVersions.add('1.1');
    model.afterEffect = (effect) => {
      if (effect === 'stop b') model.node('b').silent = true;
    };
    const run = await harness.start(model);
    await run.until('blocked', (s) => s.status.kind === 'blocked');
    await run.update('abort');
    const { borrowed, leftUndone } = await run.result();
    const texts = [
      ...borrowed.map(({ id, name, giveBack }) => [describeChange(id), name, giveBack].join()),
      ...leftUndone.flatMap(({ what, command, error }) => (what === 'routing/b' ? command + error : [])),
    ];
    expect(texts.map((text) => /rout|traffic/.test(text))).toEqual([kind !== 'none', kind !== 'none']);
  },
);

it('no step or approval of a downgrade is titled as an upgrade', async () => {
  const model = new Model('1.1', ['a', 'b', 'c'], { transfers: true });
  model.lacksTransfer = model.upgradesStoppedLeader = true;
  const run = await harness.start(model, {
    to: '1.0',
    downgrade: true,
    approvals: { before: ['replace/b'] },
  });
  const state = await run.until('the approval', (s) => awaitedApproval(s) !== undefined);
  await run.update('abort');
  await run.result();
  const titles = [awaitedApproval(state), ...(state.plan?.steps ?? [])].map((step) => step?.title);
  expect(titles.join()).not.toMatch(/upgrade/i);
});
