import { afterAll, describe, expect, it } from 'vitest';
import { drainNode, rejoinNode, drainSpec } from '../../../client/kinds/node-drain/drain.js';
import type { StartDrainInput } from '../../../client/index.js';
import type { DrainInput, DrainRunState } from '../../../core/kinds/node-drain/types.js';
import { type NodeStatus, RollgateError, type RunStatus } from '../../../core/index.js';
import { fakeRun, type RecordedControl } from '../../support/client/fake-client.js';
import { rollgate } from '../../support/client/rollgate.js';
import { cluster, rolling } from '../../support/client/run-states.js';
import { specFile } from '../../support/client/spec-file.js';
import { withOutcome, running } from '../../support/status.js';
import { runStartOf } from '../../../adapters/temporal/runs.js';

const { file, remove } = specFile();
afterAll(remove);

const node = 'pg-2';
const { drain } = runStartOf(drainSpec({ cluster, node })).input as DrainInput;
const at = '2026-01-01T00:00:05.000Z';

function state(
  status: RunStatus,
  nodeStatus: NodeStatus,
  changes: Partial<DrainRunState> = {},
): DrainRunState {
  const record = rolling();
  return {
    ...record,
    kind: 'NodeDrain',
    spec: { cluster, drain },
    status,
    nodes: record.nodes.map((n) => ({
      ...n,
      status: n.id === node ? nodeStatus : 'complete',
      ...(n.id === node && nodeStatus === 'drained' && { withCaller: at }),
    })),
    ...changes,
  };
}

const busy = state(running('draining'), 'draining');
const held = { code: 'GATE_HELD', message: 'pg-2 lags 9 bytes', remedy: 'Remove the cause.', at };
const waits = {
  kind: 'waiting-for-caller',
  work: 'draining',
  pauseRequested: false,
  node,
  since: at,
} as const;
const out = state(waits, 'drained');
const serves = withOutcome(state(running('rejoining'), 'complete'), 'completed');
const notDrained = withOutcome(state(running('draining'), 'pending', { cause: held }), 'rolled-back');

const runs = (looks: Parameters<typeof fakeRun>[0]) => ({
  start: () => Promise.resolve(fakeRun(looks)),
  get: () => Promise.reject(new Error('not asked for')),
});

describe('R-ROLL-4: drain', () => {
  it('uses the upgrade defaults, but disables the write probe', () => {
    expect(drain).toMatchObject({ timeouts: { drain: 30_000, rejoin: 60_000 }, poll: 100 });
    expect(drain.probe.enabled).toBe(false);
    const own = runStartOf(drainSpec({ cluster, node, withinMs: 1500, pollMs: 20 })).input as DrainInput;
    expect(own.drain).toMatchObject({ timeouts: { drain: 1500 }, poll: 20 });
  });

  it('resolves when the node is drained, despite a worker outage', async () => {
    const away = new RollgateError('NO_WORKER', 'nobody', 'rollgate worker');
    const handle = await drainNode({ cluster, node }, runs([busy, away, out]));
    expect(handle.cluster).toBe('orders');
  });

  it('reports why the node could not be drained', async () => {
    await expect(drainNode({ cluster, node }, runs([busy, notDrained]))).rejects.toMatchObject({
      code: 'GATE_HELD',
      message: /drain pg-2: pg-2 lags 9 bytes$/,
    });
  });

  it('fails if the node has already rejoined', async () => {
    await expect(drainNode({ cluster, node }, runs([busy, serves]))).rejects.toMatchObject({
      code: 'CONTROL_REFUSED',
    });
  });

  it('attaches to an active drain only if it is for the same node', async () => {
    const busyCluster = new RollgateError('RUN_ALREADY_RUNNING', 'orders has a run', 'rollgate watch orders');
    const start = () => Promise.reject(busyCluster);
    const there = { start, get: () => Promise.resolve(fakeRun([out])) };
    await expect(drainNode({ cluster, node }, there)).resolves.toMatchObject({ cluster: 'orders' });
    await expect(drainNode({ cluster, node: 'pg-1' }, there)).rejects.toBe(busyCluster);
  });

  it('R-SPEC-2: rejects an unknown node without starting a run', async () => {
    const start = () => Promise.reject(new Error('started'));
    await expect(drainNode({ cluster, node: 'pg-9' }, { start, get: start })).rejects.toMatchObject({
      code: 'USAGE',
    });
  });

  it('stops waiting after the timeout', async () => {
    await expect(drainNode({ cluster, node }, runs([busy]), { timeoutMs: 10 })).rejects.toMatchObject({
      code: 'WAIT_TIMED_OUT',
    });
  });

  it('the CLI exits with 0 and prints the rejoin command', async () => {
    const asked: StartDrainInput[] = [];
    const client = {
      drain: (input: StartDrainInput) => {
        asked.push(input);
        return Promise.resolve(fakeRun([{ ...out, unverified: ['users: denied'] }]));
      },
    };
    const text = await rollgate(['drain', '-f', file, node, '--within', '1m'], { client });
    expect(text).toMatchObject({ code: 0, stderr: 'Not verified: users: denied\n' });
    expect(text.stdout).toContain('rollgate rejoin orders pg-2');
    expect(asked).toMatchObject([{ cluster: { name: 'orders' }, node, withinMs: 60_000 }]);
    const json = await rollgate(['drain', '-f', file, node, '-o', 'json'], { client });
    expect(JSON.parse(json.stdout)).toMatchObject({ node, drained: true });
  });
});

describe('R-ROLL-6: rejoin', () => {
  it('resolves when the node is back in service', async () => {
    const told: RecordedControl[] = [];
    const back = state(running('rejoining'), 'rejoining');
    const ended = await rejoinNode(fakeRun([out, back, serves], told), node, { by: 'ci', withinMs: 5 });
    expect(ended.status.kind).toBe('ended');
    expect(told).toMatchObject([{ action: 'rejoin', input: { node, by: 'ci', withinMs: 5 } }]);
  });

  it('succeeds without a request if the node has already rejoined', async () => {
    const told: RecordedControl[] = [];
    await expect(rejoinNode(fakeRun([serves], told), node)).resolves.toMatchObject({ kind: 'NodeDrain' });
    expect(told).toEqual([]);
  });

  it('reports why the node is still out of service', async () => {
    const behind = state({ ...waits, failure: held }, 'drained');
    await expect(rejoinNode(fakeRun([out, behind]), node)).rejects.toMatchObject({
      code: 'GATE_HELD',
      message: /out of service: pg-2 lags 9 bytes$/,
    });
  });

  it('fails for a node that was not drained', async () => {
    const refusal = new RollgateError('CONTROL_REFUSED', 'pg-2 is out of service, not pg-1', 'status');
    await expect(rejoinNode(fakeRun([serves], [], refusal), 'pg-1')).rejects.toBe(refusal);
  });

  it('the CLI exits with 0 on success, or with 1 and the reason', async () => {
    const good = { rejoin: () => Promise.resolve(serves) };
    expect(await rollgate(['rejoin', 'orders', node], { client: good })).toMatchObject({
      code: 0,
      stdout: 'pg-2 is back in service\n',
    });
    const bad = { rejoin: () => Promise.reject(new RollgateError('GATE_HELD', 'it lags', 'Wait.')) };
    const { code, stderr } = await rollgate(['rejoin', 'orders', node], { client: bad });
    expect([code, stderr]).toEqual([1, 'error GATE_HELD: it lags\n  Fix: Wait.\n']);
  });
});
