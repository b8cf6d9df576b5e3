import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { expect, it } from 'vitest';
import { createActivities } from '../../../activities/index.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import { overrideHost } from '../../support/hosts/overrides.js';

const change = (message: string) => ({ code: 'TEMPLATE_CHANGED' as const, message, remedy: '' });

it.each([
  ['revision', []],
  ['version', [change('version')]],
])('the inspection for rollgate doctor reports a template with another %s', async (message, obstacles) => {
  const model = new Model();
  const deps = modelDependencies(model);
  const host = overrideHost(deps.host, ({ node }) => ({
    template: {
      inspect: () => Promise.resolve({ notes: [], obstacles }),
      whyDrifted: () => Promise.resolve(node.id === 'b' ? change('revision') : undefined),
    },
  }));
  const { observeCluster } = createActivities({ ...deps, host });
  const environment = new MockActivityEnvironment(undefined, { logger: new DefaultLogger('ERROR') });
  const input = { cluster: model.cluster('c'), runId: 'r', hosts: true } as const;
  expect(await environment.run(observeCluster, input)).toMatchObject({ obstacles: [change(message)] });
});
