import { isGrpcDeadlineError } from '@temporalio/client';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { phaseOf, type RunState } from '../../../core/index.js';
import { pausesOf } from '../../../core/run/pauses.js';
import { storedProgress, type Train } from '../../../core/train/state.js';
import { buildRunSpec } from '../../../core/train/upgrade.js';
import { stateAtEnd } from '../../../adapters/temporal/executions.js';
import {
  barrier,
  createTrainFixture,
  type FleetCluster,
  type TrainFixture,
} from '../../support/train/fixture.js';
import {
  actionsIn,
  endedRuns,
  eventually,
  runOf,
  statusesOf,
  statusOf,
  trainSpec,
  untilRun,
} from '../../support/train/trains.js';

let stage: TrainFixture;
beforeAll(async () => {
  stage = await createTrainFixture();
});
afterAll(() => stage.close());

const run = (cluster: FleetCluster) => runOf(stage.client, cluster);
const endOf = (cluster: FleetCluster) => stateAtEnd(run(cluster).result() as Promise<RunState>);
const versions = ({ model }: FleetCluster): string[] => model.nodes.map((n) => n.version);
const owners = (state: RunState) => pausesOf(state).map((pause) => pause.owner ?? pause.by);
const waitsOf = (train: Train, { name }: FleetCluster) => storedProgress(train, name).waits?.phase;
const are =
  (...statuses: string[]) =>
  (train: Train): boolean =>
    statusesOf(train).join() === statuses.join();

/** Starts a train whose first start attempt takes effect, and then fails when the test calls `lose`. */
async function withLostReply(cluster: FleetCluster) {
  const answer = barrier();
  const train = await stage.start([cluster], undefined, {
    async around({ action, attempt }, next) {
      const outcome = await next();
      if (action?.kind !== 'start' || attempt > 1) return outcome;
      await answer.pass();
      throw new Error('the answer is lost');
    },
  });
  await answer.reached;
  return { train, lose: () => answer.open() };
}

describe('R-TRAIN-1: a train finds its runs and never starts one twice', () => {
  it('failure 1: finds an active run after the start reply is lost', async ({ expect }) => {
    const cluster = stage.cluster('1.1');
    const looks = cluster.holdLooks();
    const { train, lose } = await withLostReply(cluster);
    lose();
    const found = await train.until(are('running'));
    expect(storedProgress(found, cluster.name).runId).toBe((await run(cluster).describe()).runId);
    looks.open();
    expect(statusesOf(await train.result())).toEqual(['already']);
    expect(await endedRuns(stage.client, cluster)).toHaveLength(1);
  });

  it('failure 1: finds a finished run after the start reply is lost', async ({ expect }) => {
    const cluster = stage.cluster();
    const { train, lose } = await withLostReply(cluster);
    await endOf(cluster);
    lose();
    const end = await train.result();
    expect(storedProgress(end, cluster.name)).toMatchObject({ status: 'done', acknowledged: 10, lost: 0 });
    expect([end.progress.status, versions(cluster)]).toEqual(['completed', ['1.1', '1.1']]);
    const runs = await endedRuns(stage.client, cluster);
    expect(
      runs.map((r) => r.typedSearchAttributes.getAll().find((a) => a.key.name === 'RollgateTrain')?.value),
    ).toEqual([train.name]);
  });

  it.for(['is in progress', 'has ended too'])(
    'failure 1: finds its refused run although a later, unrelated run %s',
    async (how, { expect }) => {
      const cluster = stage.cluster();
      cluster.model.brokenArtifacts.add('a/1.1');
      const { train, lose } = await withLostReply(cluster);
      const ours = await endOf(cluster);
      const looks = cluster.holdLooks();
      const theirs = await stage.startRun(cluster, '1.0');
      if (how === 'has ended too') await (looks.open(), theirs.result());
      lose();
      const halted = await train.until((t) => t.progress.status === 'halted');
      expect(storedProgress(halted, cluster.name)).toMatchObject({ status: 'refused', runId: ours.run.id });
      looks.open();
      await train.control('abort');
      await Promise.all([train.result(), theirs.result()]);
      expect(await endedRuns(stage.client, cluster)).toHaveLength(2);
    },
  );

  it('failure 2: waits for a run that an operator starts just before the train', async ({ expect }) => {
    const cluster = stage.cluster();
    const [step, start] = [cluster.holdStep(), barrier()];
    const train = await stage.start([cluster], undefined, {
      around: async ({ action }, next) => (action?.kind === 'start' && (await start.pass()), next()),
    });
    await start.reached;
    await stage.startRun(cluster, '1.1');
    start.open();
    const waiting = await train.until((t) => t.progress.waits.some((wait) => wait.kind === 'busy'));
    expect([waiting.progress.status, statusesOf(waiting)]).toEqual(['waiting', ['pending']]);
    step.open();
    expect(statusesOf(await train.result())).toEqual(['already']);
    expect(cluster.model.effects.filter((e) => e.startsWith('install '))).toHaveLength(2);
  });

  it('failure 3: a stalled worker starts no run after the deadline', async ({ expect }) => {
    const cluster = stage.cluster('1.1');
    const input = buildRunSpec(trainSpec('late'), cluster.document, false);
    const mark = { train: 'late', trainId: 'late', to: '1.1', attempt: 1 };
    await expect(stage.runs.start(input, mark, Date.now() - 1)).rejects.toSatisfy(isGrpcDeadlineError);
    const runId = await stage.runs.start(input, mark, Date.now() + 60_000);
    await endOf(cluster);
    expect((await endedRuns(stage.client, cluster)).map((r) => r.runId)).toEqual([runId]);
  });

  it('failure 8: halts if runs are terminated or deleted between polls', async ({ expect }) => {
    const [terminated, deleted, later] = [stage.cluster('1.1'), stage.cluster('1.1'), stage.cluster('1.1')];
    const looks = [terminated.holdLooks(), deleted.holdLooks()];
    const away = barrier();
    let isAway = false;
    const fields = { waves: [{ clusters: 'others', atOnce: 2 }], lookEvery: '10m' };
    const train = await stage.start([terminated, deleted, later], fields, {
      around: async (_, next) => (isAway && (await away.pass()), next()),
    });
    await train.until(are('running', 'running', 'pending'));
    // The update cancels the current watch activity, and the barrier blocks the next one.
    isAway = true;
    const updated = train.update({ lookEvery: '200ms' });
    await away.reached;
    await run(terminated).terminate();
    const { workflowId, runId } = await run(deleted).describe();
    await run(deleted).terminate();
    await stage.client.workflowService.deleteWorkflowExecution({
      namespace: 'default',
      workflowExecution: { workflowId, runId },
    });
    await eventually(
      () =>
        run(deleted)
          .describe()
          .then(({ status }) => status.name, String),
      (said) => said.includes('NotFound'),
    );
    away.open();
    await updated;
    const halted = await train.until(are('failed', 'failed', 'pending'));
    expect(halted.progress.status).toBe('halted');
    expect(storedProgress(halted, terminated.name).why).toContain('status: terminated');
    expect(storedProgress(halted, deleted.name).why).toContain('no longer exists in Temporal');
    for (const one of looks) one.open();
    await train.control('retry', { cluster: terminated.name });
    await train.control('skip', { cluster: deleted.name, reason: 'by hand, later' });
    await train.control('resume');
    const end = await train.result();
    expect([end.progress.status, statusesOf(end)]).toEqual(['incomplete', ['already', 'failed', 'already']]);
  });

  it('failure 11: runs survive a terminated train, and its successor adopts them', async ({ expect }) => {
    const [alone, found] = [stage.cluster('1.1'), stage.cluster()];
    const [looks, step] = [alone.holdLooks(), found.holdStep()];
    const fields = { waves: [{ clusters: 'others', atOnce: 2 }] };
    const first = await stage.start([alone, found], fields);
    const { runId } = storedProgress(await first.until(are('running', 'running')), found.name);
    await first.handle.terminate();
    looks.open();
    expect((await endOf(alone)).status).toMatchObject({ outcome: 'completed' });
    const second = await stage.start([alone, found], fields, { name: first.name });
    await second.until(are('already', 'running'));
    step.open();
    expect(storedProgress(await second.result(), found.name)).toMatchObject({ status: 'done', runId });
    expect(await endedRuns(stage.client, found)).toHaveLength(1);
  });

  it('failure 15: a second train to an older version leaves the cluster unchanged', async ({ expect }) => {
    const cluster = stage.cluster();
    const step = cluster.holdStep();
    const newer = await stage.start([cluster], { to: '1.2' });
    await step.reached;
    const older = await stage.start([cluster], { to: '1.1' });
    await older.until((t) => storedProgress(t, cluster.name).busySince !== undefined);
    step.open();
    expect(statusesOf(await newer.result())).toEqual(['done']);
    const halted = await older.until((t) => t.progress.status === 'halted');
    expect(storedProgress(halted, cluster.name).why).toMatch(/1\.2.*1\.1|1\.1.*1\.2/);
    expect([statusesOf(halted), versions(cluster)]).toEqual([['refused'], ['1.2', '1.2']]);
    await older.control('abort');
    await older.result();
  });

  it("failure 15: requests a new approval if a waiting cluster's file changes", async ({ expect }) => {
    const cluster = stage.cluster();
    const train = await stage.start([cluster], { waves: [{ clusters: 'others', approval: true }] });
    const before = (await train.until((t) => t.progress.approval !== undefined)).progress.approval?.hash;
    const nodes = cluster.document.nodes.map((n, i) => ({ ...n, address: `127.0.0.1:${i + 11}` }));
    await train.update({}, [{ ...cluster.document, nodes }]);
    const asked = await train.until((t) => (t.progress.approval?.hash ?? before) !== before);
    await expect(train.control('approve', { planHash: before })).rejects.toMatchObject({
      cause: { type: 'CONTROL_REFUSED' },
    });
    const looks = cluster.holdLooks();
    await train.control('approve', { planHash: asked.progress.approval?.hash });
    await train.until(are('running'));
    const state = await statusOf<RunState>(run(cluster));
    expect(state.spec.cluster.nodes.map((n) => n.address)).toEqual(['127.0.0.1:11', '127.0.0.1:12']);
    await Promise.all([train.handle.terminate(), run(cluster).terminate()]);
    looks.open();
  });
});

describe('R-TRAIN-2, R-TRAIN-3: a train controls its runs', () => {
  it('failure 5: propagates an added or removed freeze to an active run', async ({ expect }) => {
    const cluster = stage.cluster();
    const step = cluster.holdStep();
    const train = await stage.start([cluster]);
    await step.reached;
    const day = (days: number): string => new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10);
    await train.update({ freezes: [{ from: day(-1), to: day(1), reason: 'year end' }] });
    await untilRun(run(cluster), (state) => state.calendars?.run.freezes?.length === 1);
    step.open();
    const waiting = await train.until((t) => waitsOf(t, cluster) === 'waiting-for-window');
    expect(storedProgress(waiting, cluster.name).waits?.why).toContain('year end');
    expect(versions(cluster)).toEqual(['1.0', '1.1']);
    await train.update({});
    expect(statusesOf(await train.result())).toEqual(['done']);
  });

  it("failure 6: resuming a halted train keeps an operator's pause of a run", async ({ expect }) => {
    const [cluster, bad] = [stage.cluster(), stage.cluster()];
    bad.model.brokenArtifacts.add('a/1.1');
    const [step, looks] = [cluster.holdStep(), bad.holdLooks()];
    const train = await stage.start([cluster, bad], { waves: [{ clusters: 'others', atOnce: 2 }] });
    await step.reached;
    await run(cluster).executeUpdate('pause', { args: [{ by: 'grace' }] });
    step.open();
    looks.open();
    const both = await untilRun(
      run(cluster),
      (state) => phaseOf(state) === 'paused' && owners(state).length === 2,
    );
    expect(owners(both)).toEqual(['grace', `train ${train.name}`]);
    await train.control('skip', { cluster: bad.name, reason: 'its artifact' });
    await train.control('resume');
    const waiting = await train.until((t) => t.progress.waits.some((wait) => wait.kind === 'person'));
    const state = await statusOf<RunState>(run(cluster));
    expect([phaseOf(state), owners(state), waiting.progress.status]).toEqual([
      'paused',
      ['grace'],
      'waiting',
    ]);
    await run(cluster).executeUpdate('resume', { args: [{ by: 'grace' }] });
    expect(statusesOf(await train.result())).toEqual(['done', 'refused']);
  });

  it("a delayed resume does not lift the train's later pause", async ({ expect }) => {
    const cluster = stage.cluster('1.1');
    const [looks, frozen] = [cluster.holdLooks(), barrier()];
    let late: Promise<unknown> | undefined;
    const train = await stage.start([cluster], undefined, {
      around({ action }, next) {
        if (action?.kind !== 'release' || late) return next();
        late = frozen.pass().then(next);
        return Promise.reject(new Error('the worker stands still'));
      },
    });
    await train.until(are('running'));
    for (const control of ['pause', 'resume', 'pause'] as const) {
      await train.control(control);
      await untilRun(run(cluster), (state) => owners(state).length === Number(control === 'pause'));
    }
    frozen.open();
    await expect(late).rejects.toThrow(/"resume".*supersede/);
    expect(owners(await statusOf<RunState>(run(cluster)))).toEqual([`train ${train.name}`]);
    await train.control('resume');
    looks.open();
    expect(statusesOf(await train.result())).toEqual(['already']);
  });

  it('failure 7: a lost write pauses all runs, starts none and notifies once', async ({ expect }) => {
    const [loser, later] = [stage.cluster(), stage.cluster()];
    const three = [stage.cluster(), stage.cluster(), stage.cluster()];
    loser.model.lost = 2;
    const [first, steps] = [loser.holdStep(), three.map((c) => c.holdStep())];
    const hook = stage.receiver();
    const train = await stage.start([loser, ...three, later], {
      // A lost write overrides both `onHalt` and `halt.failed`.
      onHalt: 'finish',
      halt: { failed: 5 },
      waves: [{ clusters: 'others', atOnce: 4 }],
      notify: [{ webhook: hook.url }],
    });
    await Promise.all(steps.map((step) => step.reached));
    first.open();
    for (const c of three) await untilRun(run(c), (state) => owners(state).length === 1);
    for (const step of steps) step.open();
    const halted = await train.until(
      (t) => three.every((c) => waitsOf(t, c) === 'paused') && t.progress.outbox.length === 0,
    );
    expect(halted.progress).toMatchObject({ status: 'halted', halt: { hasLost: true } });
    // The first node is back in service, and the second is untouched.
    for (const { model } of three)
      expect(model.nodes.map((n) => [n.version, n.running, n.routed])).toEqual([
        ['1.0', true, true],
        ['1.1', true, true],
      ]);
    expect(hook.got.map(({ message }) => message.kind)).toEqual(['halted']);
    expect(hook.got[0]?.message.text).toContain(`${loser.name} lost 2 acknowledged writes`);
    await train.control('abort');
    await train.result();
    expect(actionsIn(await train.histories())).not.toContain(`start ${later.name}`);
    // Aborting the train leaves the runs paused.
    for (const c of three) expect(phaseOf(await statusOf<RunState>(run(c)))).toBe('paused');
    await Promise.all(three.map((c) => run(c).terminate()));
  });
});
