import { expect, test } from 'vitest';
import { ClusterSpec } from '../../../../core/spec.js';
import {
  missingInstanceObstacles,
  pgbouncerObstacles,
} from '../../../../adapters/routers/pgbouncer/obstacles.js';
import { PgbouncerSettings } from '../../../../adapters/routers/pgbouncer/settings.js';

const settings = PgbouncerSettings.parse({
  kind: 'pgbouncer',
  sockets: ['/run/a', '/run/b'],
  writes: ['app'],
  reads: ['app_ro'],
});
const nodes = ['db-1:5432', 'db-2:5432'];

/** Returns the blocker codes for two healthy processes, with `lines` overriding their default output. */
const codes = (...lines: readonly string[]) => blockers(lines).map((o) => o.code);
const blockers = (lines: readonly string[], isMajorUpgrade = false, outageMs?: number) => {
  const instead = new Set(lines.map((line) => line.split(' ').slice(0, 2).join(' ')));
  const usual = [
    'entry app db-1:5432 0 -',
    'entry app db-1:5432 0 -',
    'entry app_ro balancer:5001 0 -',
    'entry app_ro balancer:5001 0 -',
    'config pool_mode transaction',
    'config query_wait_timeout 120',
  ].filter((line) => !instead.has(line.split(' ').slice(0, 2).join(' ')));
  return pgbouncerObstacles('PgBouncer', settings, nodes, [...usual, ...lines].join('\n'), {
    isMajorUpgrade,
    outageMs,
  });
};

test('R-ROUTE-2: reports no blocker for a correctly configured PgBouncer', () => {
  expect(codes()).toEqual([]);
});

test.each([
  ['a rejected admin console login', ['console /run/a FATAL: no such user'], ['ROUTER_UNREACHABLE']],
  ['an entry that one process lacks', ['entry app db-1:5432 0 -'], ['ROUTER_LACKS_NAME']],
  ['session pools', ['config pool_mode session'], ['ROUTER_SESSION_POOL']],
  [
    'session pools of some users',
    ['pool app app session', 'pool app web transaction'],
    ['ROUTER_SESSION_POOL'],
  ],
  ['an external pause', ['entry app db-1:5432 1 -', 'entry app db-1:5432 0 transaction'], ['ROUTER_PAUSED']],
  [
    'a read entry that points directly to a node',
    ['entry app_ro db-2:5432 0 -', 'entry app_ro db-2:5432 0 -'],
    ['ROUTER_CUTS_READS'],
  ],
  [
    'a node alias that could be mistaken for a proxy',
    ['entry app 10.0.0.1:5432 0 -', 'entry app 10.0.0.1:5432 0 -', 'alias 10.0.0.1:5432 db-1:5432'],
    ['ROUTER_OTHER_NAME'],
  ],
  ['a query_wait_timeout that is too short', ['config query_wait_timeout 5'], ['ROUTER_IMPATIENT']],
  [
    'an unwritable configuration file',
    ['blocker\t/permissions\t/etc/pgbouncer/pgbouncer.ini is not writable'],
    ['ROUTER_RIGHTS'],
  ],
  [
    'an entry that cannot be rewritten',
    ['blocker\tapp\thas no host= in /etc/pgbouncer/pgbouncer.ini'],
    ['ROUTER_ENTRY'],
  ],
  [
    'an entry that uses a Unix socket',
    ['entry app :5432 0 -', 'entry app :5432 0 -', 'alias :5432 db-1:5432'],
    ['ROUTER_ENTRY'],
  ],
  [
    'an entry with a round-robin host list',
    ['entry app db-1,db-2:5432 0 -', 'entry app db-1,db-2:5432 0 -'],
    ['ROUTER_ENTRY'],
  ],
  [
    'entries that would not be repointed',
    ['other billing db-1:5432 0 -', 'other * db-1:5432 0 -'],
    ['ROUTER_LEFT_OUT'],
  ],
  ['a rejected login on a node', ['login db-2:5432 FATAL: no entry'], ['ROUTER_NO_LOGIN']],
])('R-ROUTE-2: the preflight check detects %s', (_what, lines, found) => {
  expect(codes(...lines)).toEqual(found);
});

test("R-ROUTE-2: checks each pool's mode, including per-user overrides", () => {
  expect(blockers(['pool app old session', 'pool app app transaction'])).toMatchObject([
    {
      message: expect.stringMatching(
        /^PgBouncer: database entry app .*pool_mode=session for old, /,
      ) as string,
      acceptAs: 'router-session-pools',
    },
  ]);
  expect(codes('config pool_mode session', 'pool app app transaction')).toEqual([]);
  // A user without a pool may connect at any time. A user with pools only for other entries is ignored.
  expect(blockers(['user old session', 'pool app app transaction'])).toMatchObject([
    { message: expect.stringMatching(/session for old, /) as string },
  ]);
  expect(codes('user old session', 'pool app app transaction', 'pool other old session')).toEqual([]);
});

test('R-ROUTE-2: a major upgrade requires every write entry to point to a known node', () => {
  const elsewhere = ['entry app balancer:5000 0 -', 'entry app balancer:5000 0 -'];
  expect(blockers([], true)).toEqual([]);
  expect(blockers(elsewhere)).toEqual([]);
  expect(blockers(elsewhere, true)).toMatchObject([{ code: 'ROUTER_BETWEEN' }]);
  const [alias] = blockers([...elsewhere, 'alias balancer:5000 db-1:5432'], true);
  expect(alias).toMatchObject({ code: 'ROUTER_OTHER_NAME' });
  expect(alias).not.toHaveProperty('acceptAs');
});

test('R-ROUTE-2: ignores unrelated entries, and lets unlisted ones be acknowledged', () => {
  expect(codes('other billing db-9:5432 0 -', 'other * balancer:5432 0 -')).toEqual([]);
  const left = ['other billing db-1:5432 0 -', 'other billing db-1:5432 0 -', 'other x 10.0.0.2:5432 0 -'];
  expect(blockers([...left, 'alias 10.0.0.2:5432 db-2:5432'])).toMatchObject([
    {
      acceptAs: 'router-entries-left-out',
      message: expect.stringMatching(/: billing \(at db-1:5432\), x \(at 10\.0\.0\.2:5432\)\./) as string,
    },
  ]);
});

test('R-ROUTE-2: allows the fallback entry in writes', () => {
  const writes = ['*', 'app'];
  expect(PgbouncerSettings.parse({ kind: 'pgbouncer', writes }).writes).toEqual(writes);
  expect(PgbouncerSettings.safeParse({ kind: 'pgbouncer', writes, reads: ['*'] }).success).toBe(false);
  const byFallback = { ...settings, writes: ['*'], sockets: ['/run/a'], reads: [] };
  const found = (...lines: readonly string[]) =>
    pgbouncerObstacles('PgBouncer', byFallback, nodes, ['config pool_mode transaction', ...lines].join('\n'));
  expect(found('entry * db-1:5432 0 -', 'entry shop db-1:5432 0 -')).toEqual([]);
  expect(found('entry * db-1:5432 0 -', 'entry shop db-1:5432 1 -')).toMatchObject([
    { code: 'ROUTER_PAUSED' },
  ]);
  expect(found()).toMatchObject([{ code: 'ROUTER_LACKS_NAME' }]);
});

test('R-ROUTE-2: requires a colocated PgBouncer to point to its node, by any address', () => {
  const beside = { ...settings, beside: 'n1', sockets: ['/run/a'], reads: [] };
  const found = (at: string, more: object = {}, ...lines: readonly string[]) =>
    pgbouncerObstacles(
      'PgBouncer',
      beside,
      nodes,
      [`entry app ${at} 0 -`, 'config pool_mode transaction', ...lines].join('\n'),
      { colocatedAddress: 'db-1:5432', ...more },
    ).map((o) => o.code);
  expect(found('/run/postgresql:5432', {}, 'alias /run/postgresql:5432 db-1:5432')).toEqual([]);
  expect(found('127.0.0.1:5432', {}, 'alias 127.0.0.1:5432 db-1:5432')).toEqual([]);
  expect(found('db-1:5432')).toEqual([]);
  expect(found('db-2:5432')).toEqual(['ROUTER_ENTRY']);
  expect(found('db-1:5432', { colocatedAddress: undefined })).toEqual(['ROUTER_LACKS_NAME']);
  expect(found('db-1:5432', { isMajorUpgrade: true })).toEqual(['ROUTER_BETWEEN']);
});

test('R-ROUTE-2: requires a colocated PgBouncer on every node that can be promoted', () => {
  const found = (served: readonly string[]) =>
    missingInstanceObstacles(
      ClusterSpec.parse({
        name: 'c',
        system: 'postgres',
        nodes: ['a', 'b', 'c'].map((id) => ({
          id,
          address: `${id}:5432`,
          host: { kind: 'local' },
          ...(id === 'c' && { promote: 'never' }),
        })),
        routing: served.map((beside) => ({ kind: 'pgbouncer', beside })),
      }),
    );
  expect(found(['a', 'b'])).toEqual([]);
  expect(found(['a'])).toMatchObject([
    { code: 'ROUTER_NOT_ON_EVERY_NODE', message: expect.stringContaining('for b.') },
  ]);
});

test.each([
  ['query_wait_timeout', 30_000],
  ['query_timeout', 30_000],
  ['client_login_timeout', 60_000],
])('reports a risk if %s is too short for a planned outage', (name, longestMs) => {
  expect(blockers([`config ${name} 60`], false, longestMs + 1)).toMatchObject([
    { code: 'ROUTER_IMPATIENT', acceptAs: 'router-wait-timeout' },
  ]);
  expect(blockers([`config ${name} 60`], false, longestMs)).toEqual([]);
  expect(blockers([`config ${name} 0`], false, longestMs + 1)).toEqual([]);
});
