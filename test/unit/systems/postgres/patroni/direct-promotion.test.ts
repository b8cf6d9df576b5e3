import { expect, test } from 'vitest';
import { ClusterSpec, type EffectContext } from '../../../../../core/index.js';
import {
  canPromoteDirectly,
  promoteDirectly,
} from '../../../../../adapters/systems/postgres/patroni/direct-promotion.js';

const cluster = ClusterSpec.parse({
  name: 'demo',
  system: 'postgres',
  settings: { user: 'postgres', manager: 'patroni' },
  nodes: ['p1', 'p2', 'p3'].map((id) => ({
    id,
    address: `${id}:5432`,
    host: { kind: 'installed', dataDir: '/data' },
  })),
});
const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };

test.each<[string, { version?: string; config?: object; local?: string }, boolean]>([
  ['default settings', {}, true],
  ['synchronous mode', { config: { synchronous_mode: true } }, true],
  ['a physical slot', { config: { slots: { barman: { type: 'physical' } } } }, true],
  ['an earlier Patroni', { version: '4.1.0' }, false],
  ['an unrecognized version', { version: 'nightly' }, false],
  ['strict mode', { config: { synchronous_mode: true, synchronous_mode_strict: 'on' } }, false],
  ['quorum mode', { config: { synchronous_mode: 'Quorum' } }, false],
  ['a logical slot', { config: { slots: { cdc: { database: 'app', plugin: 'pgoutput' } } } }, false],
  ['a callback in the DCS', { config: { postgresql: { callbacks: { on_role_change: '/bin/vip' } } } }, false],
  ['pre_promote in the DCS', { config: { postgresql: { pre_promote: '/bin/fence' } } }, false],
  ['a local callback', { local: 'on_role_change: /bin/vip\n' }, false],
])(
  'R-ROLL-7: direct promotion with %s',
  async (_, { version = '4.1.1', config = {}, local = '' }, expected) => {
    const deps = {
      client: { get: (...[, , path]: unknown[]) => (path === '/config' ? config : { patroni: { version } }) },
      host: (node: unknown) => ({ node, exec: { run: () => ({ code: 0, stdout: local }) } }),
    };
    expect(await canPromoteDirectly(deps as never, cluster, 'p2', ctx)).toBe(expected);
  },
);

/** Promotes p2 while Patroni returns `statuses` in turn, and returns the events and the error code, if any. */
async function promote(
  statuses: { leader?: string; pause?: boolean }[],
  { isArmed = true, requestDelayMs = 0 } = {},
): Promise<string[]> {
  const events: string[] = [];
  const get = () => {
    const { leader, pause = true } = statuses.shift() ?? {};
    events.push(`lock ${leader ?? 'free'}`);
    return Promise.resolve({ pause, members: leader ? [{ name: leader, role: 'leader' }] : [] });
  };
  const query = (sql: string, [deadline = 0]: number[] = []) => {
    if (!sql.includes('pg_promote')) return Promise.resolve({ rows: [{ ms: 0, replica: false }] });
    if (requestDelayMs < deadline) events.push('promote');
    return Promise.resolve({ rows: [{ replica: false }], rowCount: Number(requestDelayMs < deadline) });
  };
  const write = (_: string, guard: string) =>
    Promise.resolve(guard.includes('"promoting":true') && events.push('guard'));
  const deps = {
    client: { get },
    host: () => ({ files: { write } }),
    maintenance: {
      renew: () => Promise.resolve(),
      isRecentlyArmed: () => isArmed,
      wake: () => events.push('wake'),
    },
  };
  const [candidate, fence] = [
    { id: 'p2', client: { query } },
    { node: 'p1', at: '' },
  ];
  const limits = { timeoutMs: 60_000, pollMs: 1 };
  await promoteDirectly(deps as never, cluster, candidate as never, fence as never, limits, ctx).catch(
    (error: unknown) => events.push((error as { code: string }).code),
  );
  return events;
}

test('R-ROLL-7: promotes only after the guard records the promotion and the leader lock is free', async () => {
  expect(await promote([{ leader: 'p1' }, {}, {}])).toEqual([
    'guard',
    'lock p1',
    'lock free',
    'promote',
    'wake',
    'lock free',
  ]);
});

test.each<[string, Parameters<typeof promote>, string]>([
  ['another member holds the lock', [[{ leader: 'p3' }]], 'PROMOTION_UNVERIFIED'],
  ['maintenance mode has ended', [[{ pause: false }]], 'HOST_UNKNOWN'],
  ['the watchdog may have fired', [[], { isArmed: false }], 'HOST_UNKNOWN'],
  [
    'the request arrives after the watchdog may have fired',
    [[], { requestDelayMs: 600_000 }],
    'HOST_UNKNOWN',
  ],
])('R-ROLL-7: does not promote if %s', async (_, input, code) => {
  const events = await promote(...input);
  expect(events).not.toContain('promote');
  expect(events.at(-1)).toBe(code);
});

test.each([
  [{ leader: 'p3', pause: false }, 'PROMOTION_UNVERIFIED'],
  [{ pause: false }, 'HOST_UNKNOWN'],
  [{ leader: 'p2', pause: false }, 'lock p2'],
])(
  'R-ROLL-7: if maintenance mode ends during the promotion, the candidate must hold the lock: %j',
  async (status, last) => {
    expect((await promote([{}, status])).at(-1)).toBe(last);
  },
);
