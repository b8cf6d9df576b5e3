import { expect, it } from 'vitest';
import { ClusterSpec } from '../../../../core/spec.js';
import { createDescriptions } from '../../../../adapters/systems/program/describe.js';

const described = JSON.stringify({
  protocol: 1,
  system: 'own',
  verbs: ['observe', 'write', 'read'],
});

const clusterWith = (script: string, settings: object = {}): ClusterSpec =>
  ClusterSpec.parse({
    name: 'own',
    system: 'program',
    settings: { adapter: ['sh', '-c', script], process: 'own', ...settings },
    nodes: ['n1', 'n2'].map((id, i) => ({
      id,
      address: `127.0.0.1:${7001 + i}`,
      host: { kind: 'installed' },
    })),
  });

const deps = {
  host: (): never => {
    throw new TypeError('no host access');
  },
  secrets: { resolve: () => Promise.resolve(''), redact: (text: string) => text },
};

it('repeats describe for a concurrent caller if the first caller cancels', async () => {
  const cluster = clusterWith(`sleep 0.2; echo '${described}'`);
  const describe = createDescriptions(deps);
  const first = new AbortController();
  const givenUp = describe(cluster, first);
  const other = describe(cluster, new AbortController());
  first.abort(new Error('cancelled'));
  await expect(givenUp).rejects.toThrow('cancelled');
  await expect(other).resolves.toMatchObject({ system: 'own' });
});

it('repeats describe if parameters or runs change, but not for a subset of the nodes', async () => {
  const script = `if grep -q sharded; then echo '${described.replace('own', 'sharded')}'; else echo '${described}'; fi`;
  const describe = createDescriptions(deps);
  const ctx = new AbortController();
  const cluster = clusterWith(script);
  const first = await describe(cluster, ctx);
  expect(await describe({ ...cluster, nodes: cluster.nodes.slice(1) }, ctx)).toBe(first);
  const sharded = await describe(clusterWith(script, { parameters: { mode: 'sharded' } }), ctx);
  expect(sharded.system).toBe('sharded');
  await expect(describe(clusterWith(script, { runs: 'node' }), ctx)).rejects.toThrow('no host access');
});

it.each([
  [{ acknowledges: 'primary' }, 'could lose acknowledged writes'],
  [{ acknowledges: 'quorum', verbs: ['observe', 'write', 'read', 'transfer'] }, 'also "transfer"'],
])('rejects a missing leadership transfer together with %j', async (fields, message) => {
  const response = { ...(JSON.parse(described) as object), lacks: ['leadership-transfer'], ...fields };
  const cluster = clusterWith(`echo '${JSON.stringify(response)}'`);
  await expect(createDescriptions(deps)(cluster, new AbortController())).rejects.toThrow(message);
});
