import { expect, it } from 'vitest';
import { ClusterSpec } from '../../../../core/spec.js';
import { createDescriptions } from '../../../../systems/program/describe.js';

const described = JSON.stringify({
  protocol: 1,
  system: 'own',
  verbs: ['observe', 'write', 'read'],
});

it('repeats describe for a concurrent caller if the first caller cancels', async () => {
  const cluster = ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: { adapter: ['sh', '-c', `sleep 0.2; echo '${described}'`], process: 'own' },
    nodes: [{ id: 'n1', address: '127.0.0.1:7001', host: { kind: 'installed' } }],
  });
  const describe = createDescriptions({
    host: () => {
      throw new TypeError('not asked');
    },
    secrets: { resolve: () => Promise.resolve(''), redact: (text) => text },
  });
  const first = new AbortController();
  const givenUp = describe(cluster, first);
  const other = describe(cluster, new AbortController());
  first.abort(new Error('cancelled'));
  await expect(givenUp).rejects.toThrow('cancelled');
  await expect(other).resolves.toMatchObject({ system: 'own' });
});
