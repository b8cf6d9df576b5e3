import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { WorkflowHandle } from '@temporalio/client';
import { defaultPayloadConverter, rootCause } from '@temporalio/common';
import proto, { type temporal } from '@temporalio/proto';
import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { openRequestAuth } from '../../../worker/embedded/auth/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { loadCodec } from '../../../adapters/registry/codec.js';
import { startAuthFixture } from '../../support/embedded/auth-fixture.js';

type HistoryEvent = temporal.api.history.v1.IHistoryEvent;
const { CommandType } = proto.temporal.api.enums.v1;

const fixture = await startAuthFixture();
const { auth, owner, other, taskQueue, executed } = fixture;
const service = other.workflowService;
const namespace = 'default';
beforeEach(() => void executed.splice(0));
afterAll(() => fixture.stop());

const start = (type: string, args: unknown[] = [], workflowId: string = randomUUID()) =>
  owner.workflow.start(type, { taskQueue, workflowId, args, memo: { type } });

async function complete(type: string, args: unknown[] = []): Promise<WorkflowHandle> {
  const run = await start(type, args);
  await run.result();
  return owner.workflow.getHandle(run.workflowId, run.firstExecutionRunId);
}

const failureOf = (result: Promise<unknown>) =>
  result.then(
    () => 'no failure',
    (error: unknown) => rootCause((error as Error).cause ?? error),
  );

const eventIn = async <K extends keyof HistoryEvent>(run: WorkflowHandle, key: K) =>
  (await run.fetchHistory()).events?.find((event) => event[key])?.[key];

/** Answers the next workflow task on a queue as a worker without the key. */
async function respond(name: string, command: temporal.api.command.v1.ICommand): Promise<void> {
  const { taskToken } = await other.withDeadline(Date.now() + 60_000, () =>
    service.pollWorkflowTaskQueue({ namespace, taskQueue: { name } }),
  );
  await service.respondWorkflowTaskCompleted({ namespace, taskToken, commands: [command] });
}

describe("the owner's requests", () => {
  it('pass through children, signals between workflows and continue-as-new', async () => {
    expect(await (await start('controlChild')).result()).toEqual(['finish', 'child']);
  });

  it('keep their memo and heartbeats, and are readable without the key', async () => {
    const run = await complete('callActivity', ['resume', 'progress']);
    expect((await run.describe()).memo).toEqual({ type: 'callActivity' });
    expect(await other.workflow.result(run.workflowId)).toBe('progress');
  });
});

describe('a start', () => {
  it.each([[[]], [['echo', 'a', { validFor: 'workflow callActivity', id: 'a', issuedAt: 0 }]]])(
    'with the unsigned arguments %j fails',
    async (args) => {
      const result = other.workflow.execute('callActivity', { taskQueue, workflowId: randomUUID(), args });
      expect(await failureOf(result)).toMatch('rejected workflow callActivity');
    },
  );

  it.each([
    ['the same workflow ID', '', 'continueToActivity', 'rejected activity echo'],
    ['another workflow ID', '-copy', 'continueToActivity', 'rejected workflow'],
    ['another workflow type', '', 'controlChild', 'rejected workflow'],
  ])('cannot be copied to %s', async (_, suffix, name, failure) => {
    const run = await complete('continueToActivity', ['once']);
    const workflowId = run.workflowId + suffix;
    await service.startWorkflowExecution({
      namespace,
      workflowId,
      requestId: randomUUID(),
      workflowType: { name },
      taskQueue: { name: taskQueue },
      input: (await eventIn(run, 'workflowExecutionStartedEventAttributes'))?.input,
    });
    expect(await failureOf(other.workflow.result(workflowId))).toMatch(failure);
    expect(executed).toEqual(['once']);
  });

  it('cannot be repeated by a reset', async () => {
    const run = await complete('callActivity', ['echo', 'once']);
    await service.resetWorkflowExecution({
      namespace,
      workflowExecution: { workflowId: run.workflowId },
      requestId: randomUUID(),
      workflowTaskFinishEventId: (await run.fetchHistory()).events?.[3]?.eventId,
    });
    expect(await failureOf(other.workflow.result(run.workflowId))).toMatch('rejected activity echo');
    expect(executed).toEqual(['once']);
  });
});

describe('a control', () => {
  it('without a signature has no effect, and the run continues', async () => {
    const run = await start('collectControls');
    const unsigned = other.workflow.getHandle(run.workflowId);
    await unsigned.signal('approve');
    await unsigned.signal('rollback', { by: 'other' });
    expect(await failureOf(unsigned.executeUpdate('approve'))).toMatch('rejected update approve');
    await run.executeUpdate('finish');
    expect(await run.result()).toEqual(['finish']);
  });

  it('cannot be repeated, renamed, or used after continue-as-new or in a later run', async () => {
    const run = await start('collectControls');
    const { workflowId } = run;
    await run.signal('approve');
    await run.executeUpdate('approve');
    const signal = await eventIn(run, 'workflowExecutionSignaledEventAttributes');
    const update = await eventIn(run, 'workflowExecutionUpdateAcceptedEventAttributes');
    const sendCopies = async (): Promise<unknown> => {
      const target = { namespace, workflowExecution: { workflowId } };
      for (const name of ['approve', 'rollback']) {
        await service.signalWorkflowExecution({ ...target, signalName: name, input: signal?.input });
        const input = { name, args: update?.acceptedRequest?.input?.args };
        await service.updateWorkflowExecution({
          ...target,
          request: { meta: { updateId: randomUUID() }, input },
        });
      }
      return owner.workflow.getHandle(workflowId).query('received');
    };
    expect(await sendCopies()).toEqual(['approve', 'approve']);
    await run.executeUpdate('continue');
    expect(await sendCopies()).toEqual(['approve', 'approve']);
    await run.terminate();
    const later = await start('collectControls', [], workflowId);
    expect(await sendCopies()).toEqual([]);
    await later.terminate();
  });
});

describe('an activity', () => {
  it.each(['no', 'a copied'])(
    'that foreign workflow code schedules with %s input is rejected',
    async (kind) => {
      const run = await complete('callActivity', ['echo', 'once']);
      const scheduled = await eventIn(run, 'activityTaskScheduledEventAttributes');
      const queue = randomUUID();
      const foreign = await other.workflow.start('foreign', { taskQueue: queue, workflowId: run.workflowId });
      await respond(queue, {
        commandType: CommandType.COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK,
        scheduleActivityTaskCommandAttributes: {
          ...scheduled,
          useWorkflowBuildId: false,
          input: kind === 'no' ? null : scheduled?.input,
        },
      });
      await expect
        .poll(async () => (await eventIn(foreign, 'activityTaskFailedEventAttributes'))?.failure?.message)
        .toMatch('rejected activity echo');
      expect(executed).toEqual(['once']);
      await foreign.terminate();
    },
  );

  it('cannot be scheduled twice in one run, or under another name', async () => {
    const attempt = (activityType: string, scheduledTimestampMs: number) =>
      new MockActivityEnvironment(
        { activityType, scheduledTimestampMs, workflowExecution: { workflowId: 'w', runId: 'r' } },
        { interceptors: [auth.activityInterceptor], logger: new DefaultLogger('ERROR') },
      ).run((...args: unknown[]) => Promise.resolve(args), 'a', { validFor: 'activity echo', id: '1/r' });
    expect(await attempt('echo', 1)).toEqual({ resultOf: 'echo', value: ['a'] });
    await expect(attempt('echo', 2)).rejects.toThrow('rejected activity');
    await expect(attempt('resume', 1)).rejects.toThrow('rejected activity');
  });

  it.each(['no', "an earlier run's"])('cannot be completed with %s result', async (kind) => {
    const earlier = await complete('callActivity', ['echo', 'a']);
    const completed = await eventIn(earlier, 'activityTaskCompletedEventAttributes');
    const name = randomUUID();
    const run = await start('callActivity', ['echo', 'a', name], earlier.workflowId);
    const { taskToken } = await other.withDeadline(Date.now() + 60_000, () =>
      service.pollActivityTaskQueue({ namespace, taskQueue: { name } }),
    );
    const result = kind === 'no' ? null : completed?.result;
    await service.respondActivityTaskCompleted({ namespace, taskToken, result });
    expect(await failureOf(run.result())).toMatch('rejected the result of activity echo');
  });
});

it('a check workflow fails if a worker without the key completes it', async () => {
  const queue = randomUUID();
  const run = await start('callCheck', [queue]);
  await respond(queue, {
    commandType: CommandType.COMMAND_TYPE_COMPLETE_WORKFLOW_EXECUTION,
    completeWorkflowExecutionCommandAttributes: {},
  });
  expect(await failureOf(run.result())).toMatch('rejected the result of workflow check');
});

it("the codec applies the user's codec, and discards modified data and another key's data", async () => {
  const userCodecs = await loadCodec(inCheckout('test/support/codec.mjs'));
  const [codec] = auth.payloadCodecs(userCodecs);
  const [otherCodec] = (await openRequestAuth(join(fixture.directory, 'other'))).payloadCodecs(userCodecs);
  const signed =
    (await codec?.encode(['first', 'second'].map((text) => defaultPayloadConverter.toPayload(text)))) ?? [];
  const read = async (payloads: typeof signed, reader = codec) =>
    (await reader?.decode(payloads))?.map((payload) => defaultPayloadConverter.fromPayload<unknown>(payload));
  expect(String(signed[0]?.metadata?.['encoding'])).toBe('binary/encrypted');
  expect(await read(signed)).toEqual(['first', 'second']);
  expect(await read(signed, otherCodec)).toEqual([undefined, undefined]);
  expect(await read(signed.slice(0, 1))).toEqual([undefined]);
  signed[1]?.data?.reverse();
  expect(await read(signed)).toEqual([undefined, undefined]);
});
