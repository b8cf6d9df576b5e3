import { ApplicationFailure } from '@temporalio/common';
import { Worker } from '@temporalio/worker';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { searchAttributes } from '../../../core/index.js';
import { trainControls } from '../../../core/train/controls.js';
import { storedProgress, type Train, type TrainDecision } from '../../../core/train/state.js';
import { packTrain } from '../../../adapters/temporal/train-payload.js';
import { recordHistory } from '../../support/recorded-history.js';
import { workerOptions } from '../../support/temporal-worker.js';
import { createTrainFixture, type TrainFixture } from '../../support/train/fixture.js';
import {
  actionsIn,
  endedRuns,
  eventually,
  type History,
  payloadsIn,
  runOf,
} from '../../support/train/trains.js';
import { statusesOf, type TestTrain, trainSpec } from '../../support/train/trains.js';

let stage: TrainFixture;
beforeAll(async () => {
  stage = await createTrainFixture();
});
afterAll(() => stage.close());

const isWaitingForApproval = (train: Train): boolean => train.progress.approval !== undefined;
const executionOf = async ({ handle }: TestTrain): Promise<string> => (await handle.describe()).runId;
const failedTasks = (histories: readonly History[]) =>
  histories
    .flatMap((h) => h.events ?? [])
    .flatMap((e) => e.workflowTaskFailedEventAttributes?.failure?.message ?? []);

/** Sends requests until the workflow continues as new, and returns their number. */
async function requestUntilContinued(
  train: TestTrain,
  request: (i: number) => Promise<unknown>,
): Promise<number> {
  const first = await executionOf(train);
  let count = 0;
  while (count < 200 && (await executionOf(train)) === first) await request(count++);
  return count;
}

async function replayed(name: string, train: TestTrain): Promise<History[]> {
  const histories = await train.histories();
  for (const [i, history] of histories.entries()) {
    await Worker.runReplayHistory({ workflowBundle: workerOptions.workflowBundle }, history);
    await recordHistory(`train-${name}-${i + 1}`, () => Promise.resolve(history));
  }
  return histories;
}

describe('R-TRAIN-1: the long-running train workflow', () => {
  it('failure 13: replays a halt, update, pause, approval and continue-as-new', async ({ expect }) => {
    const [bad, good] = [stage.cluster(), stage.cluster()];
    bad.model.brokenArtifacts.add('a/1.1');
    const hook = stage.receiver();
    const train = await stage.start([bad, good], {
      waves: [{ clusters: [bad.name] }, { clusters: 'others', approval: true }],
      notify: [{ webhook: hook.url }],
    });
    await train.until((t) => t.progress.status === 'halted');
    await train.handle.signal('approve');
    await train.handle.signal('skip', { by: 'grace', cluster: bad.name, reason: 'its artifact' });
    await train.control('resume');
    await train.until(isWaitingForApproval);
    await requestUntilContinued(train, (i) => train.update({ deadline: `${2100 + i}-01-01` }));
    // The memo must carry over, because no decision in this execution has set it.
    expect((await train.handle.describe()).memo).toMatchObject({ status: 'waiting', needsPerson: true });
    const { currentDetails } = await train.handle.query<{ currentDetails: string }>(
      '__temporal_workflow_metadata',
    );
    expect(currentDetails).toContain(`rollgate train status ${train.name}`);
    const step = good.holdStep();
    await train.handle.signal('approve');
    await step.reached;
    await train.control('pause');
    await train.until((t) => storedProgress(t, good.name).heldFor !== undefined && t.underway.length === 0);
    await train.control('resume');
    step.open();
    const end = await train.result();
    expect([end.progress.status, statusesOf(end)]).toEqual(['incomplete', ['refused', 'done']]);
    expect(new Set(hook.got.map(({ message }) => message.id.split('/')[0]))).toEqual(new Set([end.id]));
    expect(await replayed('incomplete', train)).toHaveLength(2);
  });

  it('failure 13: continues as new while a plan hangs, and then plans again', async ({ expect }) => {
    const cluster = stage.cluster('1.1');
    const looks = cluster.holdLooks();
    const train = await stage.start([cluster], { waves: [{ clusters: 'others', approval: true }] });
    await looks.reached;
    const requests = await requestUntilContinued(train, (i) =>
      train.update({ deadline: `${2100 + i}-01-01` }),
    );
    expect(requests).toBeLessThan(100);
    expect((await train.status()).wanted.revision).toBe(requests);
    looks.open();
    expect((await train.result()).progress.status).toBe('completed');
    const histories = await replayed('overdue', train);
    expect(histories.map((history) => actionsIn([history]))).toEqual([
      [`plan ${cluster.name}`],
      [`plan ${cluster.name}`],
    ]);
  });

  it('failure 12: continue-as-new loses none of 20 runs and no request, and payloads for 300 clusters stay below 512 KiB', async ({
    expect,
  }) => {
    const clusters = Array.from({ length: 300 }, () => stage.cluster('1.1'));
    const [first, rest] = [clusters.slice(0, 20), clusters.slice(20)];
    const looks = first.map((c) => c.holdLooks());
    const train = await stage.start(clusters, {
      waves: [{ clusters: first.map((c) => c.name), atOnce: 20, soak: '1h' }, { clusters: 'others' }],
      lookEvery: '2s',
    });
    const before = await train.until((t) => statusesOf(t).filter((s) => s === 'running').length === 20);
    const skip = (i: number) => ({ cluster: rest[i]?.name, reason: 'later' });
    // Send a signal and an update concurrently, so that some race with continue-as-new.
    const pairs = await requestUntilContinued(train, (i) =>
      Promise.all([train.handle.signal('skip', skip(2 * i)), train.control('skip', skip(2 * i + 1))]),
    );
    const after = await train.status();
    expect(Object.keys(after.wanted.skipped)).toHaveLength(2 * pairs);
    const runsIn = (t: Train) =>
      first.map(({ name }) => [storedProgress(t, name).status, storedProgress(t, name).runId]);
    expect(runsIn(after)).toEqual(runsIn(before));
    for (const one of looks) one.open();
    await train.until((t) => t.progress.waits.some((wait) => wait.kind === 'soak'));
    await train.control('abort');
    expect(statusesOf(await train.result()).slice(0, 21)).toEqual([...first.map(() => 'already'), 'pending']);
    const histories = await train.histories();
    expect(histories).toHaveLength(2);
    expect(actionsIn(histories)).toEqual(first.map((c) => `start ${c.name}`));
    const largest = Math.max(...payloadsIn(histories).map((payload) => payload.length));
    expect(largest).toBeGreaterThan(300 * 50);
    expect(largest).toBeLessThan(512 * 1024);
  });

  it('aborts on cancellation, letting the active run finish and starting no other', async ({ expect }) => {
    const [first, second] = [stage.cluster('1.1'), stage.cluster('1.1')];
    const looks = first.holdLooks();
    const train = await stage.start([first, second]);
    await looks.reached;
    await train.handle.cancel();
    await train.until((t) => t.wanted.aborted !== undefined && t.progress.revision === t.wanted.revision);
    looks.open();
    const end = await train.result();
    expect([end.progress.status, statusesOf(end)]).toEqual(['aborted', ['already', 'pending']]);
    expect(end.wanted.aborted?.by).toContain('cancellation');
    await replayed('cancelled', train);
  });

  it('an approval with unknown keys counts only if it names the wave and the plan hash', async ({
    expect,
  }) => {
    const train = await stage.start([stage.cluster()], { waves: [{ clusters: 'others', approval: true }] });
    const { wave, hash: planHash } = (await train.until(isWaitingForApproval)).progress.approval ?? {};
    const ambiguous = [{ planhash: 'wrong' }, { wave: 2, planHash }, { wave, step: 'x' }, 'canary'];
    for (const data of ambiguous) {
      await train.handle.signal('approve', data);
      await expect(train.handle.executeUpdate('approve', { args: [data] })).rejects.toMatchObject({
        cause: { type: 'CONTROL_REFUSED' },
      });
    }
    const { requests } = await train.until((t) => t.requests.length === 2 * ambiguous.length);
    expect(requests.filter((r) => r.accepted)).toEqual([]);
    await train.handle.signal('approve', { wave, planHash, ticket: 'OPS-1' });
    expect((await train.result()).progress.status).toBe('completed');
  });

  it('is not blocked by malformed signals and updates', async ({ expect }) => {
    const cluster = stage.cluster('1.1');
    const looks = cluster.holdLooks();
    const train = await stage.start([cluster]);
    const nonsense = [
      null,
      7,
      'text',
      [1],
      { by: {}, cluster: 5, reason: [] },
      { cluster: '__proto__' },
      { documents: 1 },
    ];
    const refusable = trainControls.filter((action) => action !== 'abort' && action !== 'pause');
    const signals = refusable.flatMap((action) =>
      nonsense.map((given) => train.handle.signal(action, given)),
    );
    await Promise.all([...signals, train.handle.signal('no-such-signal', {})]);
    const whole = packTrain(trainSpec(train.name), [cluster.document]);
    for (const documents of [
      1,
      {},
      { ...whole, packs: undefined },
      { ...whole, packs: [] },
      { ...whole, spec: {} },
    ]) {
      await expect(train.handle.executeUpdate('update', { args: [{ documents }] })).rejects.toMatchObject({
        cause: { type: 'CONTROL_REFUSED' },
      });
    }
    await train.handle.signal('pause', { by: 7, reason: 'x'.repeat(100_000) });
    const paused = await train.until((t) => t.progress.status === 'paused');
    expect(paused.requests.filter((r) => !r.accepted)).toHaveLength(signals.length);
    expect(JSON.stringify(paused).length).toBeLessThan(20_000);
    await train.handle.signal('resume', 'please');
    looks.open();
    expect((await train.result()).progress.status).toBe('completed');
    expect(failedTasks(await train.histories())).toEqual([]);
  });

  it('reports a non-retryable watch failure and resumes on the next request', async ({ expect }) => {
    let isBroken = true;
    const train = await stage.start([stage.cluster('1.1')], undefined, {
      around: (_, next) =>
        isBroken ? Promise.reject(ApplicationFailure.nonRetryable('no such zone')) : next(),
    });
    await eventually(
      () => train.handle.query<{ currentDetails?: string }>('__temporal_workflow_metadata'),
      ({ currentDetails = '' }) => /^\*\*.*no such zone/.test(currentDetails),
    );
    isBroken = false;
    await train.update({});
    expect((await train.result()).progress.status).toBe('completed');
    await replayed('watch-failed', train);
  });

  it('rejects an action from a newer release with the reason, and continues', async ({ expect }) => {
    const failures: string[] = [];
    let isAdded = false;
    const train = await stage.start([stage.cluster('1.1')], undefined, {
      async around({ action }, next) {
        if (action)
          return next().catch(
            (error: unknown) => (failures.push(String(error)), Promise.reject(error as Error)),
          );
        const decision = (await next()) as TrainDecision;
        if (isAdded) return decision;
        isAdded = true;
        return { ...decision, actions: [...decision.actions, { kind: 'page', title: 'page somebody' }] };
      },
    });
    expect((await train.result()).progress.status).toBe('completed');
    expect(failures).toHaveLength(4);
    expect(failures[0]).toMatch(/too old .*: page somebody/);
  });

  it('R-SPEC-3: keeps webhook and metric secrets out of histories, even on errors', async ({ expect }) => {
    const cluster = stage.cluster('1.1');
    const [signed, slack] = [stage.receiver(), stage.receiver(500)];
    const secrets = {
      HOOK: signed.url,
      SLACK: slack.url,
      KEY: 'planted-key-31',
      TOKEN: 'planted-token-47\nx',
    };
    Object.assign(stage.env, secrets);
    const notify = [{ webhook: 'env:HOOK', secret: 'env:KEY' }];
    const metrics = [
      { name: 'm', prometheus: new URL(slack.url).origin, token: 'env:TOKEN', query: 'up', above: 1 },
    ];
    const train = await stage.start([cluster], {
      waves: [{ clusters: 'others', soak: '1h' }],
      notify: [...notify, { slack: 'env:SLACK' }],
    });
    await train.until((t) => t.progress.outbox.some((m) => m.error !== undefined));
    await train.update({ notify, halt: { metrics } });
    await train.until((t) => t.progress.metrics['m']?.verdict === 'unknown');
    await train.control('abort');
    await train.result();
    expect([signed.got[0]?.headers['webhook-signature'], slack.got[0]]).not.toContain(undefined);
    const histories = [...(await train.histories()), await runOf(stage.client, cluster).fetchHistory()];
    const all = [JSON.stringify(histories), ...payloadsIn(histories).map(String)].join('\n');
    expect(all).toContain('env:KEY');
    for (const secret of [new URL(signed.url).pathname, new URL(slack.url).pathname, 'planted-'])
      expect(all).not.toContain(secret);
  });
});

describe('R-TRAIN-1: a train in other namespaces', () => {
  it.for([
    ['without the search attribute of trains', { attributes: Object.values(searchAttributes) }],
    ['without any search attribute, and with a codec', { attributes: [], encoded: true }],
  ] as const)('%s', async ([, options], { expect, onTestFinished }) => {
    const own = await createTrainFixture(options);
    onTestFinished(() => own.close());
    const [cluster, bad] = [own.cluster(), own.cluster()];
    bad.model.brokenArtifacts.add('a/1.1');
    const looks = bad.holdLooks();
    const train = await own.start([cluster, bad], {
      waves: [{ clusters: 'others', atOnce: 2 }],
      upgrade: { approvals: { before: ['switchover'] } },
    });
    await train.until((t) => storedProgress(t, cluster.name).waits?.phase === 'waiting-for-approval');
    looks.open();
    await train.until((t) => t.progress.status === 'halted' && t.underway.length === 0);
    await runOf(own.client, cluster).executeUpdate('abort', { args: [{ by: 'grace' }] });
    await train.control('abort');
    await train.until((t) => t.progress.endedAt !== undefined);
    const end = await train.result();
    expect(storedProgress(end, bad.name)).toMatchObject({
      status: 'refused',
      why: expect.stringContaining('1.1') as string,
    });
    const [run] = await endedRuns(own.client, cluster);
    expect(run?.memo).toMatchObject({ train: { train: train.name } });
    const ours = run?.typedSearchAttributes.getAll().filter(({ key }) => key.name.startsWith('Rollgate'));
    expect(ours).toHaveLength(options.attributes.length);
    const stored = payloadsIn(await train.histories())
      .map(String)
      .join();
    expect(stored.includes(cluster.name)).toBe(!('encoded' in options));
  });
});
