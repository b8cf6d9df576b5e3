import { afterEach, expect, it } from 'vitest';
import { createPatroniClient } from '../../../../../adapters/systems/postgres/patroni/client.js';
import { readPatroni } from '../../../../../adapters/systems/postgres/patroni/facts.js';
import { patroniObstacles } from '../../../../../adapters/systems/postgres/patroni/obstacles.js';
import { type RestApi, restApi } from './rest-api.js';

let api: RestApi | undefined;
afterEach(() => api?.close());

const client = createPatroniClient({ resolve: (ref) => Promise.resolve(ref), redact: (text) => text });

/** Returns a node status in the format of Patroni 3.0.2. p1 is the leader and p2 its synchronous standby. */
const status = (node: string, serverVersion = 150013) => ({
  state: 'running',
  postmaster_start_time: '2026-12-24 04:20:29.272973+00:00',
  server_version: serverVersion,
  ...(node === 'p1'
    ? {
        role: 'master',
        xlog: { location: 83887016 },
        replication: ['p2', 'p3'].map((name) => ({
          usename: 'replicator',
          application_name: name,
          client_addr: '127.0.0.1',
          state: 'streaming',
          ...(name === 'p2'
            ? { sync_state: 'sync', sync_priority: 1 }
            : { sync_state: 'async', sync_priority: 0 }),
        })),
      }
    : {
        role: 'replica',
        xlog: {
          received_location: 83887016,
          replayed_location: 83887016,
          paused: false,
          replayed_timestamp: '2026-12-24 04:20:40.263938+00:00',
        },
      }),
  timeline: 1,
  dcs_last_seen: 1798086052,
  database_system_identifier: '7722720672281620875',
  patroni: { version: '3.0.2', scope: 'orders' },
});
const cluster = (addresses: Readonly<Record<string, string>>) => ({
  members: Object.entries(addresses).map(([name, at], i) => ({
    name,
    role: ['leader', 'sync_standby', 'replica'][i],
    state: 'running',
    api_url: `http://${at}/patroni`,
    host: '127.0.0.1',
    port: 5601 + i,
    timeline: 1,
    ...(i > 0 && { lag: 0 }),
  })),
});

const factsWhere = async (
  members: (addresses: Readonly<Record<string, string>>) => object,
  serverVersion?: number,
) => {
  api = await restApi({
    get: (node, path) => {
      if (path === '/patroni') return status(node, serverVersion);
      if (path === '/config') return { synchronous_mode: true, loop_wait: 10 };
      return members(api?.addresses ?? {});
    },
  });
  return readPatroni(client, api.cluster);
};

it('R-PLAN-2: identifies Patroni before 3.2, which reports no name, by its API address', async () => {
  const facts = await factsWhere(cluster);
  expect(patroniObstacles(facts)).toEqual([]);
  const { shared } = facts;
  // Before 3.0.4, the streaming state is available only from the leader's status.
  expect(typeof shared === 'string' ? shared : shared.cluster.members.map((m) => m.state)).toEqual([
    'running',
    'streaming',
    'streaming',
  ]);
});

it('R-PLAN-2: rejects a node whose API address maps to another name or to none', async () => {
  const swapped = await factsWhere(({ p1 = '', p2 = '', p3 = '' }) => cluster({ p1, p2: p3, p3: p2 }));
  expect(patroniObstacles(swapped).map((o) => [o.code, o.node])).toEqual([
    ['PATRONI_NAME', 'p2'],
    ['PATRONI_NAME', 'p3'],
  ]);
  api?.close();
  const unknown = await factsWhere(({ p1 = '', p2 = '' }) => cluster({ p1, p2, p3: '10.0.0.3:8008' }));
  const [found] = patroniObstacles(unknown);
  expect(found).toMatchObject({ code: 'PATRONI_NAME', node: 'p3' });
  expect(found?.remedy).toContain('settings.patroni.addresses.p3');
});

it.each([
  [170005, 'old-patroni'],
  [180004, undefined],
  [190000, undefined],
])('reports Patroni 3.0.2 with PostgreSQL %i, with the risk name %s', async (version, risk) => {
  const [first] = patroniObstacles(await factsWhere(cluster, version));
  expect([first?.code, first?.acceptAs]).toEqual(['PATRONI_VERSION', risk]);
});
