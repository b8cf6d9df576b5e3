import { expect, it } from 'vitest';
import { stopLeader } from '../../../activities/switchover/election.js';
import { Model, modelDependencies } from '../../fakes/model.js';

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };

function stopWithoutQuorum(model: Model): Promise<void> {
  model.stopSafety['a'] = { verdict: 'hold', evidence: 'b is down' };
  const input = { cluster: model.cluster('c'), runId: 'r', node: 'a', accept: [], timeoutMs: 0, pollMs: 1 };
  return stopLeader(modelDependencies(model), input, ctx);
}

it('does not stop a leader if a voter has failed since the gates passed', async () => {
  const model = new Model();
  await expect(stopWithoutQuorum(model)).rejects.toMatchObject({ code: 'GATE_HELD' });
  expect(model.effects).toEqual([]);
});

it('succeeds during the election if an earlier attempt stopped the leader', async () => {
  const model = new Model();
  model.node('a').running = false;
  await expect(stopWithoutQuorum(model)).resolves.toBeUndefined();
});
