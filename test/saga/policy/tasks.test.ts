import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { MaintenanceSpec } from '../../../core/kinds/maintenance/spec.js';
import { asJson } from '../../../activities/inventory/definitions.js';
import { guardPolicy } from '../../../activities/inventory/policy/guard.js';
import { ModelTasks } from '../../fakes/model-tasks.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import { parseTask } from '../../support/hosts/tasks.js';
import { startGuarded } from '../../support/policy/guarded-run.js';
import { createKey } from '../../support/policy/keys.js';
import { guardOver } from '../../unit/inventory/guarded.js';

it("a worker runs only the inventory's definition of the planned task, on the planned nodes", async () => {
  const model = new Model();
  model.tasks = new ModelTasks(model, { command: ['listed'], reboot: 'always' });
  const listed = asJson({ ...model.cluster('c'), tasks: model.tasks.definitions });
  const cluster = { ...listed, policy: { allowedRisks: [] } };
  const maintenance = MaintenanceSpec.parse({
    name: 'm',
    cluster: 'c',
    task: 'patch',
    nodes: ['b'],
    soak: '0ms',
    poll: '10ms',
    maxObservationAge: '1m',
  });
  const run = await startGuarded(
    'maintenance',
    { cluster, maintenance },
    { deps: modelDependencies(model), clusters: [cluster], keyFile: createKey('bob').file },
  );
  expect(outcomeOf(await run.idle())).toBe('completed');

  const job = run.calls.find(({ activity }) => activity === 'runTaskJob') ?? expect.unreachable();
  for (const change of [{ task: 'other' }, { node: 'c' }])
    await expect(
      guardPolicy({ ...job, input: { ...job.input, ...change } }, () => Promise.resolve()),
    ).rejects.toMatchObject({ code: 'POLICY_VIOLATED' });

  const { call } = guardOver(() => ({ clusters: [listed], entries: [] }));
  const edited = { ...listed, tasks: { patch: parseTask({ command: ['edited'], reboot: 'always' }) } };
  for (const { activity, input } of run.calls.filter((made) => 'task' in made.input)) {
    await call(activity, { ...input, runId: 'run-1', cluster: listed });
    await expect(call(activity, { ...input, runId: 'run-1', cluster: edited })).rejects.toMatchObject({
      type: 'NOT_IN_INVENTORY',
    });
  }
});
