import { expect, test } from 'vitest';
import { ClusterSpec } from '../../../../../core/index.js';
import { patroniNotes } from '../../../../../adapters/systems/postgres/patroni/notes.js';

test.each([
  { patroni: { quickAcknowledgements: true }, told: ['maintenance mode', 'network routes'] },
  { patroni: {}, told: ['maintenance mode'] },
  { patroni: { switchover: 'patroni' }, told: ['does not fence'] },
])('with $patroni, the plan mentions $told', ({ patroni, told }) => {
  const cluster = ClusterSpec.parse({
    name: 'demo',
    system: 'postgres',
    settings: { user: 'postgres', manager: 'patroni', patroni },
    nodes: [{ id: 'p1', address: '127.0.0.1:5601', host: { kind: 'installed' } }],
  });
  expect(patroniNotes(cluster)).toEqual(told.map((text) => expect.stringContaining(text) as string));
});
