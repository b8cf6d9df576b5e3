import type { ClientBase } from 'pg';
import { expect, test } from 'vitest';
import type { EffectContext, MigrationFacet, MigrationView, Pair } from '../../../../../core/index.js';
import { ClusterSpec } from '../../../../../core/spec.js';
import type { PatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { migrationUnderPatroni } from '../../../../../adapters/systems/postgres/patroni/migration.js';
import type { Sessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { sampleFacts } from './sample-facts.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
};
const clusterOf = (name: string, manager?: 'patroni'): ClusterSpec =>
  ClusterSpec.parse({
    name,
    system: 'postgres',
    settings: { user: 'postgres', ...(manager && { manager }) },
    nodes: ['p1', 'p2', 'p3'].map((id) => ({ id, address: `${id}:5432`, host: { kind: 'installed' } })),
  });
const pair: Pair = { source: clusterOf('old'), destination: clusterOf('new', 'patroni') };

const theirs = { name: 'theirs', type: 'logical' };
const ours = ['rollgate_forward', 'rollgate_back', 'rollgate_look'].map((name) => ({
  name,
  type: 'logical',
}));

/**
 * `patroniIs` is the role that Patroni connects as, and `left` lists major upgrade leftovers on the servers.
 */
function underPatroni({
  settings = {},
  patroniIs = 'postgres',
  left = [] as string[],
  slots = [] as object[],
} = {}) {
  const shared: Record<string, unknown> = { ...settings };
  const client: PatroniClient = {
    get: (_cluster, node, path, schema) => {
      const { nodes, shared: all } = sampleFacts({ settings: { synchronous_mode: false, ...shared } });
      if (typeof all === 'string') throw new Error(all);
      const answers: Record<string, unknown> = {
        '/patroni': nodes.find((n) => n.id === node)?.status,
        '/cluster': all.cluster,
        '/config': all.settings,
      };
      return Promise.resolve(schema.parse(answers[path]));
    },
    send: (_cluster, _node, _method, _path, body) => {
      for (const [key, value] of Object.entries(body as object)) {
        if (value === null) Reflect.deleteProperty(shared, key);
        else shared[key] = value;
      }
      return Promise.resolve();
    },
  };
  const answer = (text: string): unknown[] => {
    if (text.includes('pg_is_in_recovery')) return [true];
    return text.includes('heartbeat') ? [patroniIs] : left;
  };
  const query = (sql: string | { text: string }) =>
    Promise.resolve({ rows: typeof sql === 'string' ? slots : answer(sql.text).map((value) => [value]) });
  const sessions = {
    withClient: (_cluster: ClusterSpec, node: string, body: (session: ClientBase) => Promise<unknown>) =>
      node === 'p1' ? body({ query } as unknown as ClientBase) : Promise.resolve(false),
  } as unknown as Sessions;
  const view: MigrationView = {
    versions: { source: '17.5', destination: '17.5' },
    tables: [],
    sequences: 0,
    observedAt: '',
    obstacles: [],
    residue: { source: [], destination: [] },
  };
  const own = {
    inspect: () => Promise.resolve(view),
    prepare: () => Promise.resolve(),
    startStream: () => Promise.resolve(),
    discard: () => (left.length > 0 ? Promise.reject(new Error('a side is silent')) : Promise.resolve()),
    synchronousRequest: () => Promise.resolve({ node: 'p1', setting: 's', value: 'v' }),
  } as unknown as MigrationFacet;
  return { shared, facet: migrationUnderPatroni(own, { client, sessions }) };
}

test("R-MIG-5: adds rollgate's slots to ignore_slots and restores the list afterward", async () => {
  const { shared, facet } = underPatroni({ settings: { ignore_slots: [theirs] } });
  await facet.prepare(pair, ctx);
  await facet.prepare(pair, ctx);
  expect(shared['ignore_slots']).toEqual([theirs, ...ours]);
  expect((await facet.inspect(pair, ctx)).residue.destination).toHaveLength(3);
  await facet.discard(pair, ctx);
  expect(shared['ignore_slots']).toEqual([theirs]);
});

const feed = { name: 'feed', plugin: 'wal2json' };

test('ignores the slots of consumers until they are dropped', async () => {
  const slots = [feed, { name: 'theirs', plugin: 'pgoutput' }];
  const { shared, facet } = underPatroni({ settings: { ignore_slots: [theirs] }, slots });
  await facet.startStream(pair, 'back', { synchronous: false }, ctx);
  expect(shared['ignore_slots']).toMatchObject([theirs, { name: 'feed' }, { name: 'rollgate_kept_feed' }]);
  await facet.discard(pair, ctx);
  expect(shared['ignore_slots']).toEqual([theirs]);
});

test('R-MIG-5: removes ignore_slots if it was originally unset', async () => {
  const { shared, facet } = underPatroni();
  await facet.prepare(pair, ctx);
  await facet.discard(pair, ctx);
  expect(shared).toEqual({});
});

test('R-MIG-5: keeps ignore_slots if a slot could not be dropped', async () => {
  const { shared, facet } = underPatroni({ left: ['slot rollgate_back'] });
  await facet.prepare(pair, ctx);
  await expect(facet.discard(pair, ctx)).rejects.toThrow('a side is silent');
  expect(shared['ignore_slots']).toEqual(ours);
});

test.each([
  ['nothing', {}, []],
  ['a permanent wal2json slot', { settings: { slots: { feed } }, slots: [feed] }, ['PG_FOREIGN_SLOTS']],
  ['a Patroni superuser that the fence would lock out', { patroniIs: 'admin' }, ['PATRONI_SHUT_OUT']],
  ['synchronous_mode', { settings: { synchronous_mode: true } }, ['PATRONI_SYNCHRONOUS']],
  ['maintenance mode', { settings: { pause: true } }, ['PATRONI_PAUSED']],
])('R-PLAN-2: %s blocks a major upgrade', async (_what, state, codes) => {
  const { obstacles } = await underPatroni(state).facet.inspect(pair, ctx);
  expect(obstacles.map((o) => o.code)).toEqual(codes);
});

test('R-MIG-2: allows synchronous reverse replication only if synchronous_mode is off', async () => {
  const ask = (synchronous: boolean) =>
    underPatroni({ settings: { synchronous_mode: synchronous } }).facet.synchronousRequest(pair, 'back', ctx);
  await expect(ask(false)).resolves.toMatchObject({ node: 'p1' });
  await expect(ask(true)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
});

test('R-MIG-5: adds the slots of every database to ignore_slots, and removes them all', async () => {
  const { shared, facet } = underPatroni({ settings: { ignore_slots: [theirs] } });
  await facet.prepare(pair, ctx, ['wiki', 'billing']);
  expect(new Set((await facet.inspect(pair, ctx)).residue.destination).size).toBe(9);
  await facet.discard(pair, ctx);
  expect(shared['ignore_slots']).toEqual([theirs]);
});
