import { afterAll, beforeAll, expect, it } from 'vitest';
import { errorCatalogue } from '../../../core/index.js';
import { resolveRequest } from '../../../activities/launch/resolve.js';
import { causeChain } from '../../../adapters/temporal/errors.js';
import * as workflowTypes from '../../../workflows/index.js';
import type { Operation } from '../../../core/api/launch.js';
import { publicWorkflows } from '../../../core/api/workflow-types.js';
import { damage, exampleRequests } from '../../support/client/example-requests.js';
import { setUpLauncher } from '../../support/client/launcher.js';
import { type DedicatedTemporal, startDedicatedTemporal } from '../../support/dedicated-temporal.js';

let temporal: DedicatedTemporal;
beforeAll(async () => {
  temporal = await startDedicatedTemporal({ settings: { 'limit.historyCount.suggestContinueAsNew': '150' } });
});
afterAll(() => temporal.stop());

it.each(['cancel', 'terminate', 'approve'] as const)(
  'reaches a run that has continued as new: %s',
  async (action) => {
    const { request, start, client, workflow } = await setUpLauncher(temporal.address);
    const launcher = await start('rollingUpgrade', { ...request, approvals: { before: ['switchover'] } });
    await expect
      .poll(() => launcher.query('summary'), { timeout: 300_000, interval: 500 })
      .toHaveProperty('phase', 'waiting-for-approval');
    const run = await client.get(launcher.workflowId);
    expect((await workflow.getHandle(run.workflowId).describe()).runId).not.toBe(run.runId);
    const { startTime } = await workflow.getHandle(run.workflowId, run.runId).describe();
    await expect
      .poll(async () => (await client.list()).find(({ workflowId }) => workflowId === run.workflowId))
      .toMatchObject({ phase: 'waiting-for-approval', runId: run.runId, startedAt: startTime.toISOString() });
    const { plan, status } = await run.status();
    expect(status.kind).toBe('waiting-for-approval');

    if (action === 'approve') {
      await launcher.executeUpdate(action, { args: [{ planHash: plan?.hash }] });
      expect(await launcher.result()).toMatchObject({ outcome: 'completed', runId: run.runId });
      return;
    }
    await launcher[action]();
    expect(await run.result()).toMatchObject({ status: { outcome: 'aborted' }, borrowed: [] });
    await expect(launcher.result()).rejects.toMatchObject({
      cause: action === 'cancel' ? { type: 'aborted' } : { name: 'TerminatedFailure' },
    });
  },
);

const operations: Readonly<Record<string, Operation>> = {
  ...publicWorkflows,
  inspectCluster: 'RollingUpgrade',
  inspectFormation: 'ClusterFormation',
};
const failureTypes = [...Object.keys(errorCatalogue), 'failed', 'aborted', 'rolled-back'];

function parsedExample(operation: Operation): unknown {
  // A drain has no document, so its request names a node of another example's cluster.
  const isDrain = operation === 'NodeDrain';
  const { document, stages, context } =
    exampleRequests.findLast((example) => example.operation === (isDrain ? 'Switchover' : operation)) ??
    expect.unreachable(`no example for ${operation}`);
  const request = isDrain ? { cluster: document.spec['cluster'], node: 'pg-2' } : [document, ...stages];
  return resolveRequest(operation, request, context).input;
}

const seedsPerType = 8;

it.each(Object.keys(workflowTypes).map((type, index) => ({ type, first: index * seedsPerType + 1 })))(
  '$type never fails a workflow task on damaged parsed input',
  async ({ type, first }) => {
    const { start } = await setUpLauncher(temporal.address);
    const input = parsedExample(operations[type] ?? 'StorageMigration');
    for (let seed = first; seed < first + seedsPerType; seed++) {
      const label = `seed ${seed}`;
      const handle = await start(type, damage(input, seed));
      // Harmless damage leaves a valid run, which would wait for an operator.
      if (!type.startsWith('plan')) await handle.cancel();
      await expect
        .poll(async () => (await handle.describe()).status.name, { message: label })
        .not.toBe('RUNNING');
      await handle.result().catch((error: unknown) => {
        const types = [...causeChain(error)].map(
          (cause) => (cause as { type?: string }).type ?? (cause as Error).name,
        );
        expect(
          types.some((name) => [...failureTypes, 'CancelledFailure'].includes(name)),
          `${label}: ${types.join()}`,
        ).toBe(true);
      });
    }
  },
);
