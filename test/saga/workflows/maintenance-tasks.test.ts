import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { currentFailure, outcomeOf } from '../../../core/index.js';
import { ModelTasks } from '../../fakes/model-tasks.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness } from './harness.js';
import { summarize } from '../../../activities/report/summarize.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

function setUp(task: object = {}) {
  const model = new Model();
  const tasks = new ModelTasks(model, { update: 'all', command: ['fix'], reboot: 'always', ...task });
  model.tasks = tasks;
  const start = (fields = {}) => harness.maintain(model, { task: 'patch', nodes: ['b'], ...fields });
  const startUntilBlocked = async (code: string, fields = {}) => {
    const run = await start(fields);
    const failure = currentFailure(await run.until('it blocks', (s) => s.status.kind === 'blocked'));
    expect(failure).toMatchObject({ code, node: 'b' });
    expect(model.node('b').routed).toBe(false);
    return async (decision: 'retry' | 'rollback' | 'abort') => {
      await run.update(decision);
      return outcomeOf(await run.result());
    };
  };
  const after = (wanted: string, change: () => unknown) => {
    tasks.onAction = (action) => {
      if (action === wanted) change();
      return 0;
    };
  };
  return { model, tasks, start, startUntilBlocked, after };
}
const allParts = (node: string) => ['update', 'command', 'reboot'].map((part) => `${part} ${node}`);
const haproxy = { services: [{ name: 'haproxy', startsAtBoot: true }] };

describe.concurrent('a maintenance task', () => {
  it('runs each part on a stopped node whose host does not lead the DCS', async () => {
    const { model, tasks, start, after } = setUp();
    let stoppedTimers = 0;
    after('update a', () => (stoppedTimers = model.timersStopped.size));
    expect(outcomeOf(await (await start({ nodes: undefined })).result())).toBe('completed');
    expect(tasks.log).toEqual(['b', 'c', 'a'].flatMap(allParts));
    expect(stoppedTimers).toBe(3);
  });

  it('reports a server that was started during a part of the task', async () => {
    const { timeline } = await (await setUp().start()).result();
    expect(timeline.map(({ text }) => text).filter((text) => text.includes('stay stopped'))).toEqual([
      expect.stringContaining('b did not stay stopped: the update'),
    ]);
  });

  it('reboots only the hosts that require it', async () => {
    const { tasks, start } = setUp({ update: undefined, command: undefined, reboot: 'if-required' });
    tasks.facts['c'] = { rebootReasons: ['new kernel'] };
    const { nodes } = summarize(await (await start({ nodes: ['b', 'c'] })).result());
    expect(nodes.filter((n) => n.rebootedAt).map((n) => n.id)).toEqual(['c']);
    expect(tasks.log).toEqual(['reboot c']);
  });

  it.each([
    ['retry', 'completed', ['command b', 'reboot b']],
    ['rollback', 'rolled-back', []],
  ] as const)('blocks after a failed command, until %s', async (decision, outcome, rest) => {
    const { model, tasks, startUntilBlocked } = setUp();
    tasks.onAction = () => (tasks.log.length === 2 ? 1 : 0);
    const decide = await startUntilBlocked('TASK_FAILED');
    expect(await decide(decision)).toBe(outcome);
    expect(tasks.log).toEqual(['update b', 'command b', ...rest]);
    expect(model.node('b')).toMatchObject({ running: true, routed: true });
  });

  it('reports the packages that a failed attempt updated', async () => {
    const { tasks, start } = setUp();
    tasks.onAction = () => (tasks.log.length === 1 ? 100 : 0);
    const run = await start();
    await run.until('it blocks', (s) => s.status.kind === 'blocked');
    await run.update('retry');
    expect(JSON.stringify((await run.result()).timeline)).toContain('unpacked-package');
  });

  it('does not repeat a command that finishes after its timeout', async () => {
    const { tasks, startUntilBlocked } = setUp({ timeouts: { command: '1ms' } });
    tasks.onAction = (action) => (action === 'command b' ? undefined : 0);
    const decide = await startUntilBlocked('TASK_TIMED_OUT');
    for (const id of tasks.jobs.keys()) tasks.jobs.set(id, 0);
    expect(await decide('retry')).toBe('completed');
    expect(tasks.log).toEqual(allParts('b'));
  });

  it('neither reboots nor starts a changed version, even in a rollback or a new run', async () => {
    const { model, tasks, start, after } = setUp();
    after('command b', () => (model.node('b').installed = '1.1'));
    const state = await (await start({ onFailure: 'rollback' })).result();
    expect(currentFailure(state)?.code).toBe('TASK_CHANGED_VERSION');
    const { plan } = await (await start()).result();
    expect(plan?.refusals.map(({ code }) => code)).toContain('TASK_CHANGED_VERSION');
    expect([tasks.log.at(-1), model.node('b').running]).toEqual(['command b', false]);
  });

  it.each(['host', 'proxy', 'DCS member'])('waits for a %s that does not come back', async (what) => {
    const { model, tasks, startUntilBlocked, after } = setUp({ timeouts: { reboot: '2s' } });
    Object.assign(tasks.facts, { a: haproxy, b: haproxy });
    const broken = what === 'host' ? model.inaccessible : tasks.unhealthyMembers;
    after('reboot b', () => (what === 'proxy' ? (tasks.facts['b'] = {}) : broken.add('b')));
    const decide = await startUntilBlocked('HOST_NOT_READY', {
      nodes: ['b', 'c'],
      timeouts: { start: '2s' },
    });
    expect(tasks.log).toEqual(allParts('b'));
    broken.clear();
    tasks.facts['b'] = haproxy;
    expect(await decide('retry')).toBe('completed');
    expect(tasks.log).toEqual(['b', 'c'].flatMap(allParts));
  });

  it('waits for a delayed shutdown before a rollback starts the node', async () => {
    const { model, tasks, start, after } = setUp();
    tasks.facts['b'] = { bootId: 'old' };
    after('reboot b', () => (model.node('b').running = false));
    const run = await start();
    await run.until('the reboot is requested', () => tasks.log.includes('reboot b'));
    await run.update('rollback');
    await run.until('the rollback starts', (s) => s.direction === 'back');
    let polls = 0;
    Object.defineProperty(tasks.facts['b'], 'bootId', { get: () => (++polls < 3 ? 'old' : 'new') });
    await run.until('b starts', () => model.node('b').running);
    expect(polls).toBeGreaterThanOrEqual(3);
    expect(outcomeOf(await run.result())).toBe('rolled-back');
  });

  it('does not reboot if another DCS member has failed during the task', async () => {
    const { tasks, startUntilBlocked, after } = setUp();
    after('command b', () => tasks.unhealthyMembers.add('c'));
    const decide = await startUntilBlocked('GATE_HELD', { timeouts: { stop: '1s' } });
    expect(await decide('abort')).toBe('aborted');
    expect(tasks.log).toEqual(['update b', 'command b']);
  });

  it('notes any other service that would stay stopped after a reboot', async () => {
    const { tasks, start } = setUp();
    tasks.facts['b'] = { services: [{ name: 'monit', startsAtBoot: false }] };
    expect((await (await start()).result()).plan?.notes).toContainEqual(
      expect.stringContaining('monit is running'),
    );
  });

  it.each<[string, (tasks: ModelTasks) => unknown]>([
    ['DCS_QUORUM', (tasks) => tasks.unhealthyMembers.add('c')],
    ['DCS_UNVERIFIED', (tasks) => (tasks.dcs.members = () => Promise.reject(new Error('timeout')))],
    ['DCS_UNVERIFIED', ({ facts }) => (facts['b'] = { addresses: [], processes: ['etcd'] })],
    ['HOST_SHARED', ({ facts }) => (facts['a'] = { bootId: 'b-0' })],
    ['PROXY_OUTAGE', ({ facts }) => (facts['b'] = haproxy)],
    [
      'SERVICE_DISABLED',
      ({ facts }) => (facts['b'] = { services: [{ name: 'sentinel_26379', startsAtBoot: false }] }),
    ],
    ['SERVICE_DISABLED', ({ facts }) => (facts['b'] = { sessionProcesses: ['bash', 'repmgr', 'repmgrd'] })],
  ])('fails the check %s', async (code, arrange) => {
    const { tasks, start } = setUp();
    arrange(tasks);
    expect((await (await start()).result()).plan?.refusals).toMatchObject([{ code, node: 'b' }]);
  });
});
