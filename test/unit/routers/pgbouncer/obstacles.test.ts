import { expect, test } from 'vitest';
import { obstaclesIn } from '../../../../routers/pgbouncer/obstacles.js';
import { PgbouncerSettings } from '../../../../routers/pgbouncer/settings.js';

const settings = PgbouncerSettings.parse({
  kind: 'pgbouncer',
  sockets: ['/run/a', '/run/b'],
  writes: ['app'],
  reads: ['app_ro'],
});
const nodes = ['db-1:5432', 'db-2:5432'];

/** Both processes as they should be, with some lines instead. */
const codes = (...lines: readonly string[]) => seen(lines).map((o) => o.code);
const seen = (lines: readonly string[], migrates = false) => {
  const instead = new Set(lines.map((line) => line.split(' ').slice(0, 2).join(' ')));
  const usual = [
    'entry app db-1:5432 0 -',
    'entry app db-1:5432 0 -',
    'entry app_ro balancer:5001 0 -',
    'entry app_ro balancer:5001 0 -',
    'config pool_mode transaction',
    'config query_wait_timeout 120',
  ].filter((line) => !instead.has(line.split(' ').slice(0, 2).join(' ')));
  return obstaclesIn('PgBouncer', settings, nodes, [...usual, ...lines].join('\n'), { migrates });
};

test('R-ROUTE-2: a PgBouncer that can hold its clients is no obstacle', () => {
  expect(codes()).toEqual([]);
});

test.each([
  ['a console that refuses us', ['console /run/a FATAL: no such user'], ['ROUTER_UNREACHABLE']],
  ['an entry that one process lacks', ['entry app db-1:5432 0 -'], ['ROUTER_LACKS_NAME']],
  ['session pools', ['config pool_mode session'], ['ROUTER_SESSION_POOL']],
  [
    'session pools of some users',
    ['pool app app session', 'pool app web transaction'],
    ['ROUTER_SESSION_POOL'],
  ],
  [
    'a pause of somebody else',
    ['entry app db-1:5432 1 -', 'entry app db-1:5432 0 transaction'],
    ['ROUTER_PAUSED'],
  ],
  [
    'reads that lead to a node itself',
    ['entry app_ro db-2:5432 0 -', 'entry app_ro db-2:5432 0 -'],
    ['ROUTER_CUTS_READS'],
  ],
  [
    'a node by another name, which would be taken for another router',
    ['entry app 10.0.0.1:5432 0 -', 'entry app 10.0.0.1:5432 0 -', 'alias 10.0.0.1:5432 db-1:5432'],
    ['ROUTER_OTHER_NAME'],
  ],
  ['clients who would not wait so long', ['config query_wait_timeout 5'], ['ROUTER_IMPATIENT']],
  [
    'a file that is not ours to write',
    ['stuck\t-\t/etc/pgbouncer/pgbouncer.ini is not writable'],
    ['ROUTER_RIGHTS'],
  ],
  [
    'an entry that the files do not let us change',
    ['stuck\tapp\thas no host= in /etc/pgbouncer/pgbouncer.ini'],
    ['ROUTER_ENTRY'],
  ],
  [
    'an entry that leads to a node by a socket',
    ['entry app :5432 0 -', 'entry app :5432 0 -', 'alias :5432 db-1:5432'],
    ['ROUTER_ENTRY'],
  ],
  [
    'an entry that leads to each node in turn',
    ['entry app db-1,db-2:5432 0 -', 'entry app db-1,db-2:5432 0 -'],
    ['ROUTER_ENTRY'],
  ],
  [
    'entries that nobody would send on',
    ['other billing db-1:5432 0 -', 'other * db-1:5432 0 -'],
    ['ROUTER_LEFT_OUT'],
  ],
  ['a node that does not let it in', ['login db-2:5432 FATAL: no entry'], ['ROUTER_NO_LOGIN']],
])('R-ROUTE-2: %s is found before anything changes', (_what, lines, found) => {
  expect(codes(...lines)).toEqual(found);
});

test('R-ROUTE-2: the mode of each pool counts, which is that of its user where he has one', () => {
  expect(seen(['pool app old session', 'pool app app transaction'])).toMatchObject([
    {
      message: expect.stringMatching(
        /^PgBouncer: database entry app .*pool_mode=session for old, /,
      ) as string,
      acceptAs: 'router-session-pools',
    },
  ]);
  expect(codes('config pool_mode session', 'pool app app transaction')).toEqual([]);
  // He may come at any moment; a user whose pools belong to other entries will not.
  expect(seen(['user old session', 'pool app app transaction'])).toMatchObject([
    { message: expect.stringMatching(/session for old, /) as string },
  ]);
  expect(codes('user old session', 'pool app app transaction', 'pool other old session')).toEqual([]);
});

test('R-ROUTE-2: in a migration each entry of writes leads to a node that is known, or it would be left there', () => {
  const elsewhere = ['entry app balancer:5000 0 -', 'entry app balancer:5000 0 -'];
  expect(seen([], true)).toEqual([]);
  expect(seen(elsewhere)).toEqual([]);
  expect(seen(elsewhere, true)).toMatchObject([{ code: 'ROUTER_BETWEEN' }]);
  const [alias] = seen([...elsewhere, 'alias balancer:5000 db-1:5432'], true);
  expect(alias).toMatchObject({ code: 'ROUTER_OTHER_NAME' });
  expect(alias).not.toHaveProperty('acceptAs');
});

test('R-ROUTE-2: entries that lead elsewhere are no business of ours, and those that are left out can be accepted', () => {
  expect(codes('other billing db-9:5432 0 -', 'other * balancer:5432 0 -')).toEqual([]);
  const left = ['other billing db-1:5432 0 -', 'other billing db-1:5432 0 -', 'other x 10.0.0.2:5432 0 -'];
  expect(seen([...left, 'alias 10.0.0.2:5432 db-2:5432'])).toMatchObject([
    {
      acceptAs: 'router-entries-left-out',
      message: expect.stringMatching(/: billing \(at db-1:5432\), x \(at 10\.0\.0\.2:5432\)\./) as string,
    },
  ]);
});

test('R-ROUTE-2: the fallback entry may be one of writes', () => {
  const writes = ['*', 'app'];
  expect(PgbouncerSettings.parse({ kind: 'pgbouncer', writes }).writes).toEqual(writes);
  expect(PgbouncerSettings.safeParse({ kind: 'pgbouncer', writes, reads: ['*'] }).success).toBe(false);
  const byFallback = { ...settings, writes: ['*'], sockets: ['/run/a'], reads: [] };
  const found = (...lines: readonly string[]) =>
    obstaclesIn('PgBouncer', byFallback, nodes, ['config pool_mode transaction', ...lines].join('\n'));
  expect(found('entry * db-1:5432 0 -', 'entry shop db-1:5432 0 -')).toEqual([]);
  expect(found('entry * db-1:5432 0 -', 'entry shop db-1:5432 1 -')).toMatchObject([
    { code: 'ROUTER_PAUSED' },
  ]);
  expect(found()).toMatchObject([{ code: 'ROUTER_LACKS_NAME' }]);
});

test('R-ROUTE-2: entries of a PgBouncer beside a node lead to that node, however they do', () => {
  const beside = { ...settings, beside: 'n1', sockets: ['/run/a'], reads: [] };
  const found = (at: string, more: object = {}, ...lines: readonly string[]) =>
    obstaclesIn(
      'PgBouncer',
      beside,
      nodes,
      [`entry app ${at} 0 -`, 'config pool_mode transaction', ...lines].join('\n'),
      { here: 'db-1:5432', ...more },
    ).map((o) => o.code);
  expect(found('/run/postgresql:5432', {}, 'alias /run/postgresql:5432 db-1:5432')).toEqual([]);
  expect(found('127.0.0.1:5432', {}, 'alias 127.0.0.1:5432 db-1:5432')).toEqual([]);
  expect(found('db-1:5432')).toEqual([]);
  expect(found('db-2:5432')).toEqual(['ROUTER_ENTRY']);
  expect(found('db-1:5432', { here: undefined })).toEqual(['ROUTER_LACKS_NAME']);
  expect(found('db-1:5432', { migrates: true })).toEqual(['ROUTER_BETWEEN']);
});
