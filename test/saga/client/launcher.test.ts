import { expect, it } from 'vitest';
import {
  queries,
  signals,
  summaryOf,
  trainQueries,
  trainUpdates,
  updates,
  workflows,
} from '../../../client/workflow.js';
import * as workflowTypes from '../../../workflows/index.js';
import { setUpLauncher } from '../../support/client/launcher.js';
import { schemaError } from '../../support/client/workflow-schema.js';
import { recordHistory } from '../../support/recorded-history.js';

it('runs under any workflow ID, rejects a second run, forwards controls and returns a summary', async () => {
  const { request, start, startUntilApproval, client, workflow } = await setUpLauncher();
  const launcher = await startUntilApproval();
  const run = await client.get(request.cluster);
  expect((await client.get(launcher.workflowId)).runId).toBe(run.runId);

  const second = await start('rollingUpgrade', request);
  await expect(second.result()).rejects.toMatchObject({
    cause: { type: 'RUN_ALREADY_RUNNING', nonRetryable: true },
  });
  await expect(
    launcher.executeUpdate(updates.approve, { args: [{ planHash: 'wrong' }] }),
  ).rejects.toMatchObject({
    cause: { type: 'CONTROL_REFUSED' },
  });
  const summary = await launcher.query(queries.summary);
  const approve = { by: 'ann', step: summary?.approval?.step, planHash: summary?.planHash };
  await launcher.signal(signals.approve, approve);
  const result: unknown = await launcher.result();
  expect(result).toMatchObject({
    apiVersion: 'rollgate/v1',
    runId: run.runId,
    outcome: 'completed',
    writes: { lost: 0 },
  });
  expect(
    schemaError('rollingUpgrade', { result, queries: { summary }, signals: { approve } }),
  ).toBeUndefined();

  const ids = [run, launcher, second].map(({ workflowId }) => workflowId);
  await expect
    .poll(async () =>
      (await client.list({ limit: 1000 })).filter(({ workflowId }) => ids.includes(workflowId)),
    )
    .toMatchObject([{ runId: run.runId, cluster: request.cluster, target: '1.1', phase: 'completed' }]);
  await recordHistory('launcher-completed', () => launcher.fetchHistory());
  await recordHistory('launched-run-completed', () => workflow.getHandle(run.workflowId).fetchHistory());
});

it.each(['cancel', 'terminate'] as const)('aborts the run in an orderly way on %s', async (action) => {
  const { request, startUntilApproval, client } = await setUpLauncher();
  for (const workflowId of [undefined, `rollgate/${request.cluster}`]) {
    const launcher = await startUntilApproval(workflowId);
    await launcher[action]();
    expect((await (await client.get(request.cluster)).result()).status).toMatchObject({ outcome: 'aborted' });
    await expect(launcher.result()).rejects.toMatchObject({
      cause:
        action === 'cancel'
          ? { type: 'aborted', details: [{ kind: 'RunSummary' }] }
          : { name: 'TerminatedFailure' },
    });
  }
});

it('returns the summary of a failed run, and the plan that it would have needed', async () => {
  const { request, workflow, fixture } = await setUpLauncher();
  const options = { taskQueue: fixture.taskQueue, workflowId: `release/${request.cluster}` };
  const plan = await workflow.execute(workflows.planRollingUpgrade, { ...options, args: [request] });
  expect(plan.kind).toBe('possible');
  expect(schemaError('planRollingUpgrade', { input: request, result: plan })).toBeUndefined();

  const upgrade = (fields: object) =>
    summaryOf(workflow.execute(workflows.rollingUpgrade, { ...options, args: [{ ...request, ...fields }] }));
  const result = await upgrade({ expectPlan: 'stale' });
  expect(result).toMatchObject({ outcome: 'failed', failure: { code: 'PLAN_CHANGED' } });
  expect(schemaError('rollingUpgrade', { result })).toBeUndefined();
  await expect(upgrade({ to: 1.1 })).rejects.toMatchObject({ cause: { type: 'SPEC_INVALID' } });
});

it('answers the status query and returns the whole state for parsed input under any workflow ID', async () => {
  const { fixture, start, client } = await setUpLauncher();
  const { cluster } = fixture;
  const launcher = await start('rollingUpgrade', {
    cluster,
    upgrade: fixture.upgrade({ approvals: { before: ['start'] } }),
  });
  await expect
    .poll(() => launcher.query('status'))
    .toMatchObject({ status: { kind: 'waiting-for-approval' } });
  const run = await client.get(cluster.name);
  await run.approve({ planHash: (await run.status()).plan?.hash });
  const state: unknown = await launcher.result();
  expect(state).toMatchObject({ schemaVersion: 1, spec: { cluster }, status: { outcome: 'completed' } });
  expect(await launcher.query('status')).toEqual(state);
});

it('runs a release train from its document', async () => {
  const { request, start, client } = await setUpLauncher();
  const { cluster, to, ...upgrade } = request;
  const spec = { to, upgrade, lookEvery: '200ms', waves: [{ clusters: [cluster], approval: true }] };
  const input = { apiVersion: 'rollgate/v1', kind: 'ReleaseTrain', metadata: { name: cluster }, spec };
  const launcher = await start('releaseTrain', input);
  await expect.poll(() => launcher.query(trainQueries.summary)).toHaveProperty('approval.wave', 'wave-1');
  await expect((await start('releaseTrain', input)).result()).rejects.toHaveProperty(
    'cause.type',
    'RUN_ALREADY_RUNNING',
  );
  expect((await (await client.getTrain(cluster)).status()).spec.to).toBe(to);

  const summary = await launcher.query(trainQueries.summary);
  const approval = { ...summary?.approval, by: 'ann' };
  const approve = {
    input: approval,
    result: await launcher.executeUpdate(trainUpdates.approve, { args: [approval] }),
  };
  const result: unknown = await launcher.result();
  expect(result).toMatchObject({ outcome: 'completed', clusters: { total: 1, upgraded: 1 }, lostWrites: 0 });
  expect(
    schemaError('releaseTrain', { input, result, queries: { summary }, updates: { approve } }),
  ).toBeUndefined();
});

it('fails every workflow type with a coded, non-retryable error if its input is invalid', async () => {
  const { start, fixture } = await setUpLauncher();
  const halfParsed = { cluster: { ...fixture.cluster, nodes: [{}] }, upgrade: fixture.upgrade() };
  const failsOn = async (type: string, input: unknown) =>
    expect((await start(type, input)).result(), type).rejects.toMatchObject({
      cause: { type: 'SPEC_INVALID', nonRetryable: true },
    });
  for (const input of [undefined, halfParsed])
    await Promise.all(Object.keys(workflowTypes).map((type) => failsOn(type, input)));
});
