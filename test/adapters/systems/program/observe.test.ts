import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type EffectContext, RollgateError } from '../../../../core/index.js';
import { createShelfCluster, type ShelfCluster } from '../../../../lab/shelf/cluster.js';
import { createHosts } from '../../../../adapters/registry/hosts.js';
import { createProgramSystem } from '../../../../adapters/systems/program/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';

const system = createProgramSystem({ host: createHosts(), secrets: createSecretResolver() });
const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
let shelf: ShelfCluster;

beforeAll(async () => {
  shelf = await createShelfCluster();
});
afterAll(() => shelf.destroy());

describe('R-OWN-1: a service with a custom adapter', () => {
  it('a voter missing from the cluster file is a blocker', async () => {
    const cluster = { ...shelf.cluster, nodes: shelf.cluster.nodes.slice(0, 2) };
    const found = async () => (await system.observe(cluster, ctx)).obstacles;
    // Only the primary reports the voters, so transfer leadership if it is the omitted node.
    const { groups } = await system.observe(cluster, ctx);
    if (groups[0]?.primaries.length === 0) await shelf.admin('n1', 'transfer', 'n1');
    expect(await found()).toMatchObject([
      { code: 'FOREIGN_MEMBER', message: expect.stringContaining('n3') as string },
    ]);
  });

  it('R-TRUTH-4: detects swapped hosts in the cluster file, even after a successful check', async () => {
    const { nodes, ...rest } = shelf.cluster;
    expect((await system.observe(shelf.cluster, ctx)).obstacles).toEqual([]);
    const [one, two, three] = nodes;
    if (!one || !two || !three) throw new RangeError('three nodes');
    const wrong = { ...rest, nodes: [{ ...one, host: two.host }, { ...two, host: one.host }, three] };
    const found = (await system.observe(wrong, ctx)).obstacles;
    expect(found.map((o) => [o.code, o.node])).toEqual([
      ['OTHER_SERVER', 'n1'],
      ['OTHER_SERVER', 'n2'],
    ]);
  });

  it('preserves application keys under the key prefix', async () => {
    const settings = { ...shelf.cluster.settings, keyPrefix: 'shop/' };
    const cluster = { ...shelf.cluster, settings };
    await shelf.admin('n1', 'put', 'shop/order-1', 'paid');
    const canary = { token: 'a', from: 'n1', on: ['n2', 'n3'], timeoutMs: 5000, pollMs: 20 };
    expect((await system.scratch.prove(cluster, canary, ctx)).seenOn).toEqual(['n2', 'n3']);
    await system.scratch.drop(cluster, ctx);
    expect(await shelf.admin('n1', 'list', 'shop/')).toBe('["shop/order-1","paid"]\n');
  });

  it('reports only a stopped node as unknown, and fails requests to it', async () => {
    await shelf.node('n3', 'stop');
    const { groups } = await system.observe(shelf.cluster, ctx);
    expect(groups[0]?.nodes.map((n) => n.reachable.kind)).toEqual(['known', 'known', 'unknown']);
    const asked = system.scratch.prove(
      shelf.cluster,
      { token: 'b', from: 'n3', on: ['n1'], timeoutMs: 1000, pollMs: 20 },
      ctx,
    );
    await expect(asked).rejects.toBeInstanceOf(RollgateError);
  });
});
