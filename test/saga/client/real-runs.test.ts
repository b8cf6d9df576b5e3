import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from '@temporalio/client';
import { google } from '@temporalio/proto';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  createRollgateClient,
  type RollgateClient,
  type RunHandle,
  type RunState,
} from '../../../client/index.js';
import { buildRunView } from '../../../core/run/view.js';
import { createEventTracker } from '../../../client/cli/run-lines.js';
import { inCheckout } from '../../../lab/checkout.js';
import { createClientFixture, type ClientFixture } from '../../support/client/temporal.js';
import { grpcCode } from '../../../adapters/temporal/errors.js';
import * as executions from '../../../adapters/temporal/executions.js';

let stage: ClientFixture;
let client: RollgateClient;

beforeEach(async () => {
  stage = await createClientFixture();
  client = createRollgateClient({ connection: stage.connection, taskQueue: stage.taskQueue });
});
afterEach(() => stage.close());

async function until(run: RunHandle, holds: (state: RunState) => boolean): Promise<RunState> {
  for (let tries = 0; tries < 4000; tries++) {
    const state = await run.status();
    if (holds(state)) return state;
    await delay(50);
  }
  throw new Error('it never held');
}

async function openWorkflows(): Promise<string[]> {
  const query = `TaskQueue = '${stage.taskQueue}' AND ExecutionStatus = 'Running'`;
  const open: string[] = [];
  for await (const { workflowId } of new Client({ connection: stage.connection }).workflow.list({ query }))
    open.push(workflowId);
  return open;
}

const approval = { approvals: { before: ['switchover'] } };

it('the events of a switchover are printed once, while its activity is still running', async () => {
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  stage.model.onEffect = (effect) => (effect.startsWith('rejoin a') ? released : undefined);
  await stage.startWorker();
  const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade() });
  const tell = createEventTracker();
  const isPromotion = ({ text }: { text: string }) => text.startsWith('Promoted');

  const live = await until(run, (state) => state.timeline.some(isPromotion)).finally(release);
  expect(live.switchovers.at(-1)?.promotedAt).toBeUndefined();
  const { timeline } = await run.result();
  expect([...tell(live.timeline), ...tell(timeline)].filter(isPromotion)).toEqual(
    timeline.filter(isPromotion),
  );
});

describe('R-PLAN-1: plan', () => {
  it('runs on a worker and changes nothing', async () => {
    await stage.startWorker();
    const plan = await client.plan(stage.cluster, stage.upgrade());
    expect(plan).toMatchObject({ kind: 'possible', target: '1.1', cluster: stage.cluster.name });
    expect(plan.hash).toMatch(/^[0-9a-f]{16}$/);
    expect(stage.model.effects).toEqual([]);
    expect((await client.plan(stage.cluster, stage.upgrade({ to: '1.0' }))).kind).toBe('done');
  });

  it('fails without a worker and names the task queue', async () => {
    await expect(client.plan(stage.cluster, stage.upgrade())).rejects.toMatchObject({
      code: 'NO_WORKER',
      message: expect.stringContaining(stage.taskQueue) as string,
      remedy: expect.stringContaining('rollgate worker') as string,
    });
  });

  it('does not hang when the last worker has died, and leaves no workflow behind', async () => {
    await stage.startWorker();
    await client.plan(stage.cluster, stage.upgrade());
    await stage.stopWorker();
    // Temporal still lists the stopped worker as a poller.
    await expect(client.plan(stage.cluster, stage.upgrade())).rejects.toMatchObject({ code: 'NO_WORKER' });
    await expect.poll(openWorkflows).toEqual([]);
  });

  it("reports a worker's decoding error and leaves no workflow behind", async () => {
    await stage.startWorker();
    const codec = inCheckout('test/support/codec.mjs');
    const encoding = createRollgateClient({
      connection: stage.connection,
      taskQueue: stage.taskQueue,
      codec,
    });
    await expect(encoding.plan(stage.cluster, stage.upgrade())).rejects.toMatchObject({
      code: 'NO_WORKER',
      message: expect.stringContaining('Unknown encoding: binary/encrypted') as string,
      remedy: expect.stringContaining('ROLLGATE_CODEC') as string,
    });
    await expect.poll(openWorkflows).toEqual([]);
  });

  it('rejects a start in a namespace that never had a worker, and diagnoses the cause', async () => {
    const namespace = `n-${randomUUID()}`;
    await stage.connection.workflowService.registerNamespace({
      namespace,
      workflowExecutionRetentionPeriod: google.protobuf.Duration.fromObject({ seconds: 86_400 }),
    });
    const fresh = createRollgateClient({
      connection: stage.connection,
      namespace,
      taskQueue: stage.taskQueue,
    });
    const input = { cluster: stage.cluster, upgrade: stage.upgrade() };
    await expect(fresh.start(input)).rejects.toMatchObject({ code: 'NO_WORKER' });
    const checks = await fresh.diagnose();
    expect(checks.map((c) => [c.name, c.ok])).toEqual([
      ['temporal', true],
      ['namespace', true],
      ['search attributes', true],
      ['workers', false],
    ]);
    expect(checks[2]?.remedy).toContain('--name RollgateCluster --type Keyword');
  });

  it('reports a failed observation with its original code and remedy', async () => {
    await stage.startWorker();
    const view = await client.inspect(stage.cluster);
    expect(view.groups[0]?.nodes.map((n) => n.id)).toEqual(['a', 'b', 'c']);
    stage.model.observeFailure = 'the network is gone';
    await expect(client.inspect(stage.cluster)).rejects.toMatchObject({
      code: 'SYSTEM_UNREACHABLE',
      message: expect.stringContaining('the network is gone') as string,
      remedy: 'Wait.',
    });
  });
});

describe('R-SAGA-2: one run per cluster at a time', () => {
  it('rejects a second start with exit code 6 until the first run finishes', async () => {
    await stage.startWorker();
    const input = { cluster: stage.cluster, upgrade: stage.upgrade(approval) };
    const first = await client.start(input);
    await until(first, (s) => awaitedApproval(s) !== undefined);
    await expect(client.start(input)).rejects.toMatchObject({ code: 'RUN_ALREADY_RUNNING', exitCode: 6 });
    await first.abort({ by: 'ann' });
    expect(outcomeOf(await first.result())).toBe('aborted');
    const second = await client.start({ ...input, upgrade: stage.upgrade() });
    expect(outcomeOf(await second.result())).toBe('completed');
    expect(second.runId).not.toBe(first.runId);
    // The first handle still refers to the first run.
    const left = await first.status();
    expect([left.run.id, outcomeOf(left)]).toEqual([first.runId, 'aborted']);
    await expect(first.pause()).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
    const former = await client.get(stage.cluster.name, first.runId);
    expect(outcomeOf(await former.status())).toBe('aborted');
    const latest = await client.get(stage.cluster.name);
    expect(latest.runId).toBe(second.runId);
  });
});

describe('R-SAGA-3: client controls', () => {
  it('approves by step and hash, and rejects a stale hash or an inapplicable control', async () => {
    await stage.startWorker();
    const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade(approval) });
    const state = await until(run, (s) => awaitedApproval(s) !== undefined);
    await expect(run.approve({ planHash: 'stale', by: 'ann' })).rejects.toMatchObject({
      code: 'CONTROL_REFUSED',
      message: expect.stringContaining('stale') as string,
    });
    await expect(run.retry({ by: 'ann' })).rejects.toMatchObject({ code: 'CONTROL_REFUSED' });
    const reply = await run.approve({
      step: 'switchover/default',
      planHash: state.plan?.hash,
      by: 'ann',
      reason: 'read it',
    });
    expect(reply).toEqual({ accepted: true, effect: 'at once' });
    const end = await run.result();
    expect(outcomeOf(end)).toBe('completed');
    expect(end.decisions).toMatchObject([
      { action: 'approve', by: 'ann', reason: 'read it', accepted: true },
    ]);
    await expect(run.pause()).rejects.toMatchObject({
      code: 'CONTROL_REFUSED',
      message: expect.stringContaining('finished') as string,
    });
  });

  it('reports a missing run with exit code 6', async () => {
    await expect(client.get('no-such-cluster')).rejects.toMatchObject({ code: 'RUN_NOT_FOUND', exitCode: 6 });
    await expect(client.get('no-such-cluster', '7f3c1c1e-0000-4000-8000-000000000001')).rejects.toMatchObject(
      { code: 'RUN_NOT_FOUND' },
    );
  });

  it('fails controls and status queries with a retryable NO_WORKER if there is no worker', async () => {
    const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade() });
    await expect(run.pause()).rejects.toMatchObject({ code: 'NO_WORKER', retryable: true });
    await expect(run.status()).rejects.toMatchObject({ code: 'NO_WORKER', retryable: true });
    const reset = Object.assign(new Error('reset'), {
      code: grpcCode.cancelled,
      details: 'reset',
      metadata: {},
    });
    vi.spyOn(executions, 'queryStatus').mockRejectedValueOnce(reset);
    await expect(run.status()).rejects.toMatchObject({ code: 'NO_WORKER' });
    await stage.startWorker();
    expect(outcomeOf(await run.result())).toBe('completed');
  });
});

describe('R-SAGA-6: run status', () => {
  it('returns the state of a finished run without a worker', async () => {
    await stage.startWorker();
    const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade() });
    await run.result();
    await stage.stopWorker();
    const again = await client.get(stage.cluster.name);
    const over = await again.status();
    expect([over.run.id, outcomeOf(over)]).toEqual([run.runId, 'completed']);
  });

  it('reports a terminated workflow as failed, with its pending undo actions', async () => {
    await stage.startWorker();
    const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade(approval) });
    await until(run, (s) => awaitedApproval(s) !== undefined);
    await new Client({ connection: stage.connection }).workflow
      .getHandle(run.workflowId)
      .terminate('by mistake');
    const state = await run.status();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.message).toContain('terminated');
    expect(state.leftUndone.map((l) => l.what)).toEqual(state.compensations.map((c) => c.id));
    expect(state.leftUndone.length).toBeGreaterThan(0);
    const view = JSON.stringify(buildRunView(state, state.run.startedAt));
    expect(view.match(/NOT CLEANED UP|ACTION REQUIRED/g)).toHaveLength(state.compensations.length);
    for (const { giveBack } of state.borrowed) expect(view).toContain(JSON.stringify(giveBack).slice(1, -1));
    await expect(run.result()).rejects.toMatchObject({
      code: 'INTERNAL',
      message: expect.stringContaining('by mistake') as string,
    });
  });

  it('lists runs by cluster and phase', async () => {
    await stage.startWorker();
    const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade() });
    await run.result();
    const name = stage.cluster.name;
    for (let tries = 0; ; tries++) {
      const [listed] = await client.list({ cluster: name, phase: 'completed' });
      // Visibility records the phase before it records the end of the workflow.
      if (listed && listed.workflow !== 'running') {
        expect(listed).toMatchObject({
          cluster: name,
          system: 'model',
          target: '1.1',
          phase: 'completed',
          runId: run.runId,
          workflow: 'completed',
        });
        break;
      }
      expect(tries, 'the list shows the run within minutes').toBeLessThan(2000);
      await delay(100);
    }
    expect(await client.list({ cluster: name, phase: 'blocked' })).toEqual([]);
    await expect(client.list({ cluster: "x' OR '1'='1" })).rejects.toMatchObject({ code: 'USAGE' });
  });

  it('stops waiting on a timeout or abort signal while the run continues', async () => {
    await stage.startWorker();
    const run = await client.start({ cluster: stage.cluster, upgrade: stage.upgrade(approval) });
    await expect(run.wait({ timeoutMs: 300 })).rejects.toMatchObject({
      code: 'WAIT_TIMED_OUT',
      exitCode: 124,
    });
    const stop = new AbortController();
    const waiting = run.wait({ signal: stop.signal });
    stop.abort(new Error('enough'));
    await expect(waiting).rejects.toThrow('enough');
    await run.abort();
    expect(outcomeOf(await run.wait())).toBe('aborted');
  });

  it('changes nothing if the plan differs from the expected plan', async () => {
    await stage.startWorker();
    const run = await client.start({
      cluster: stage.cluster,
      upgrade: stage.upgrade(),
      expectPlan: 'feedfeedfeedfeed',
    });
    const end = await run.result();
    expect(outcomeOf(end)).toBe('failed');
    expect(currentFailure(end)?.code).toBe('PLAN_CHANGED');
    expect(stage.model.effects).toEqual([]);
  });
});
