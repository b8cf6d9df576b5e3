import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { findTemporal } from '../../../worker/embedded/temporal-binary.js';
import { examplePath, setUpExamples } from '../../support/temporal-examples.js';

it('a Schedule upgrades a cluster, and its next action completes without changes', async () => {
  const { temporal, spawn, rollgate, startWorker, expectUpgraded } = await setUpExamples();
  startWorker();
  const PATH = `${dirname(await findTemporal(console.error))}:${process.env['PATH'] ?? ''}`;
  expect(await spawn('sh', [examplePath('schedule.sh')], { PATH }).ended).toMatchObject({ code: 0 });
  const schedule = temporal.client.schedule.getHandle('patch-orders');
  const actions = async () => (await schedule.describe()).info.recentActions;

  async function trigger(count: number): Promise<unknown> {
    await schedule.trigger('ALLOW_ALL');
    await expect.poll(actions).toHaveLength(count);
    return temporal.client.workflow.result((await actions()).at(-1)?.action.workflow.workflowId ?? '');
  }

  await expectUpgraded(await trigger(1));
  expect(await trigger(2)).toMatchObject({ outcome: 'completed' });
  const { stdout } = await rollgate('status', 'orders', '-o', 'json').ended;
  expect(JSON.parse(stdout)).toMatchObject({ plan: { kind: 'done' }, switchovers: [] });
});
