import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { MaintenanceSpec } from '../../../core/spec.js';
import { ModelTasks } from '../../fakes/model-tasks.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import { parseTask } from '../../support/hosts/tasks.js';
import { startGuarded } from '../../support/policy/guarded-run.js';
import { createKey } from '../../support/policy/keys.js';

it.each([
  ['listed', 'completed', ['command b', 'reboot b']],
  ['edited', 'failed', []],
])('a worker with an inventory and a policy receives the %s command', async (command, outcome, log) => {
  const model = new Model();
  model.tasks = new ModelTasks(model, { command: ['listed'], reboot: 'always' });
  const trusted = { ...model.cluster('c'), tasks: model.tasks.definitions, policy: { allowedRisks: [] } };
  const cluster = { ...trusted, tasks: { patch: parseTask({ command: [command], reboot: 'always' }) } };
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
    { deps: modelDependencies(model), clusters: [trusted], keyFile: createKey('bob').file },
  );
  expect([outcomeOf(await run.idle()), model.tasks.log]).toEqual([outcome, log]);
});
