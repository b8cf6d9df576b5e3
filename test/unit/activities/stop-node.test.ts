import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { expect, it } from 'vitest';
import { createActivities } from '../../../activities/index.js';
import { modelSystem } from '../../fakes/model-system.js';
import { Model, modelDependencies } from '../../fakes/model.js';

it('R-SAFE-4: stops a node of unknown role only if its group has another primary', async () => {
  const model = new Model();
  model.node('b').silent = true;
  const other = { ...model.view(model.cluster('c')).groups[0], id: 'other', nodes: [], primaries: ['x'] };
  const system = modelSystem(model);
  const { stopNode } = createActivities({
    ...modelDependencies(model),
    system: () => ({
      ...system,
      observe: async (cluster, ctx) => {
        const view = await system.observe(cluster, ctx);
        return { ...view, groups: [...view.groups, other as (typeof view.groups)[number]] };
      },
    }),
  });
  const stopped = (): Promise<void> =>
    new MockActivityEnvironment(undefined, { logger: new DefaultLogger('ERROR') }).run(stopNode, {
      cluster: model.cluster('c'),
      runId: 'r',
      node: 'b',
      accept: [],
      timeoutMs: 100,
      pollMs: 5,
    });
  model.node('a').running = false;
  await expect(stopped()).rejects.toMatchObject({ type: 'NODE_UNHEALTHY' });
  expect(model.effects).not.toContain('stop b');
  model.node('a').running = true;
  await stopped();
  expect(model.effects).toContain('stop b');
});

it('R-SAFE-4: does not stop an unreachable node while commits depend on it', async () => {
  const model = new Model();
  model.node('b').silent = true;
  const view = model.view(model.cluster('c'));
  const stop = { verdict: 'hold', evidence: 'it is the last standby', acknowledgesWrites: true } as const;
  const groups = view.groups.map((g) => ({ ...g, nodes: g.nodes.map((n) => ({ ...n, stop })) }));
  const { stopNode } = createActivities({
    ...modelDependencies(model),
    system: () => ({ ...modelSystem(model), observe: () => Promise.resolve({ ...view, groups }) }),
  });
  const input = { cluster: model.cluster('c'), runId: 'r', node: 'b', accept: [], timeoutMs: 0, pollMs: 5 };
  const activity = new MockActivityEnvironment(undefined, { logger: new DefaultLogger('ERROR') });
  await expect(activity.run(stopNode, input)).rejects.toMatchObject({ type: 'GATE_HELD' });
  expect(model.effects).not.toContain('stop b');
});
