import { describe, expect, it } from 'vitest';
import { replacementOrder } from '../../../core/kinds/rolling-upgrade/next-step.js';
import { type GroupView, known, type NodeView } from '../../../core/view.js';
import { createRandom } from './random.js';
import { unread, node } from './sample.js';

const group = (nodes: readonly NodeView[], primaries: readonly string[] = ['pg-1']): GroupView => ({
  id: 'default',
  primaries,
  epoch: known(3),
  durability: known('quorum'),
  nodes,
});
const order = (nodes: readonly NodeView[], primaries?: readonly string[]) =>
  replacementOrder(group(nodes, primaries), Object.fromEntries(nodes.map((n) => [n.id, '17.10'])));

describe('R-ROLL-1: upgrades in-sync replicas, then other replicas, then the primary', () => {
  it.each([
    {
      why: 'breaks ties by ID',
      nodes: [node('pg-1'), node('pg-3'), node('pg-2')],
      expected: ['pg-2', 'pg-3', 'pg-1'],
    },
    {
      why: 'sorts by lag before ID',
      nodes: [node('pg-1'), node('pg-2', { lag: known(9) }), node('pg-3', { lag: known(3) })],
      expected: ['pg-3', 'pg-2', 'pg-1'],
    },
    {
      why: 'sorts by sync state before lag',
      nodes: [node('pg-2', { inSync: known(false) }), node('pg-3', { lag: known(99) }), node('pg-1')],
      expected: ['pg-3', 'pg-2', 'pg-1'],
    },
    {
      why: 'treats an unknown sync state as out of sync',
      nodes: [node('pg-2', { inSync: unread }), node('pg-3'), node('pg-1')],
      expected: ['pg-3', 'pg-2', 'pg-1'],
    },
    {
      why: 'orders unknown or invalid lag after valid lag',
      nodes: [
        node('pg-1'),
        node('pg-2', { lag: unread }),
        node('pg-3', { lag: known(-1) }),
        node('pg-4', { lag: known(7) }),
      ],
      expected: ['pg-4', 'pg-2', 'pg-3', 'pg-1'],
    },
    {
      why: 'orders the primary last regardless of lag',
      nodes: [
        node('pg-1', { lag: known(0), inSync: known(true) }),
        node('pg-2', { inSync: known(false), lag: known(1e9) }),
      ],
      expected: ['pg-2', 'pg-1'],
    },
    {
      why: 'skips a replica on the target version',
      nodes: [node('pg-1'), node('pg-2', { version: known('17.10') }), node('pg-3')],
      expected: ['pg-3', 'pg-1'],
    },
    {
      why: 'skips a primary on the target version',
      nodes: [node('pg-1', { version: known('17.10') }), node('pg-2')],
      expected: ['pg-2'],
    },
    {
      why: 'a node of unknown version is not left out',
      nodes: [node('pg-1'), node('pg-2', { version: unread }), node('pg-3')],
      expected: ['pg-2', 'pg-3', 'pg-1'],
    },
    {
      why: 'orders non-promotable replicas after the others',
      nodes: [
        node('pg-1'),
        node('pg-2', { aside: { reason: 'follows pg-3', follows: 'pg-3' } }),
        node('pg-3', { inSync: known(false), lag: known(9) }),
      ],
      expected: ['pg-3', 'pg-2', 'pg-1'],
    },
    { why: 'nothing to do', nodes: [node('pg-1', { version: known('17.10') })], expected: [] },
  ])('$why', ({ nodes, expected }) => {
    expect(order(nodes)).toEqual(expected);
  });

  it('orders a primary last even if it does not accept writes', () => {
    expect(order([node('pg-1'), node('pg-2')], [])).toEqual(['pg-2', 'pg-1']);
  });

  it('skips a node without a target version', () => {
    expect(replacementOrder(group([node('pg-1'), node('pg-2')]), { 'pg-1': '17.10' })).toEqual(['pg-1']);
  });

  it('does not depend on the order of observation', () => {
    const random = createRandom(3);
    for (let i = 0; i < 200; i++) {
      const nodes = ['pg-1', 'pg-2', 'pg-3', 'pg-4', 'pg-5'].map((id) =>
        node(id, {
          lag: random.pick([known(0), known(5), unread]),
          inSync: random.pick([known(true), known(false)]),
        }),
      );
      const shuffled = nodes
        .map((n) => ({ n, key: random.next() }))
        .sort((a, b) => a.key - b.key)
        .map(({ n }) => n);
      const result = order(nodes);
      expect(order(shuffled)).toEqual(result);
      expect(result.at(-1)).toBe('pg-1');
    }
  });
});
