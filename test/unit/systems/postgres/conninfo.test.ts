import { describe, expect, it, test } from 'vitest';
import { NodeSpec } from '../../../../core/spec.js';
import {
  connectedTo,
  leadsTo,
  parseConninfo,
  redirect,
  targetsOf,
} from '../../../../adapters/systems/postgres/server/conninfo.js';
import {
  readSetting,
  withOriginalBytes,
  writeSetting,
} from '../../../../adapters/systems/postgres/upgrade/auto-conf.js';

const node = (id: string, address: string): NodeSpec =>
  NodeSpec.parse({ id, address, host: { kind: 'local' } });
const [a, b, c] = [node('a', 'db-a:5432'), node('b', 'db-b:5432'), node('c', 'db-c:5433')];
const read = (text: string): Record<string, string> => Object.fromEntries(parseConninfo(text));

describe('parses a URI as libpq does', () => {
  it.each([
    ['postgresql://', {}],
    ['postgres://db-a', { host: 'db-a' }],
    [
      'postgresql://me:p%40ss@db-a:5433/x?sslmode=require',
      { user: 'me', password: 'p@ss', host: 'db-a', port: '5433', dbname: 'x', sslmode: 'require' },
    ],
    [
      'postgresql://me@db-a,db-b:5433/?target_session_attrs=read-write&ssl=true',
      {
        user: 'me',
        host: 'db-a,db-b',
        port: ',5433',
        target_session_attrs: 'read-write',
        sslmode: 'require',
      },
    ],
    ['postgresql://[2001:db8::1]:5433,[::1]/x', { host: '2001:db8::1,::1', port: '5433,', dbname: 'x' }],
    ['postgresql://%2Frun%2Fpostgresql/x', { host: '/run/postgresql', dbname: 'x' }],
  ])('%s', (text, expected) => {
    expect(read(text)).toEqual(expected);
  });
});

describe('pointing a replica to another primary', () => {
  it.each([
    ['replaces a single host', 'host=db-a user=r', b, { host: 'db-b', port: '5432', user: 'r' }],
    ['replaces hostaddr', 'host=x hostaddr=10.0.0.1 port=1', b, { host: 'db-b', port: '5432' }],
    ['replaces a socket', 'user=r', b, { host: 'db-b', port: '5432', user: 'r' }],
    ['keeps a matching host', 'host=db-b user=r', b, { host: 'db-b', user: 'r' }],
    [
      'reorders a host list',
      'host=db-a,db-b,db-c port=5432,5432,5433',
      c,
      { host: 'db-c,db-a,db-b', port: '5433,5432,5432' },
    ],
    ['reorders a list without ports', 'host=db-a,db-b', b, { host: 'db-b,db-a' }],
    [
      'reorders a list with a shared port',
      'host=db-a,db-b port=5432',
      b,
      { host: 'db-b,db-a', port: '5432' },
    ],
    [
      'reorders host and hostaddr together',
      'host=n1,n2 hostaddr=db-a,db-b',
      b,
      { host: 'n2,n1', hostaddr: 'db-b,db-a' },
    ],
    ['adds a missing host to the list', 'host=db-a,db-b', c, { host: 'db-c,db-a,db-b', port: '5433,,' }],
    [
      'keeps other options',
      'host=db-a,db-b target_session_attrs=primary',
      a,
      { host: 'db-a,db-b', target_session_attrs: 'primary' },
    ],
  ])('%s: %s', (_, text, upstream, expected) => {
    const replica = node('d', 'db-d:5432');
    expect(Object.fromEntries(redirect(parseConninfo(text), replica, upstream))).toEqual({
      ...expected,
      application_name: 'd',
    });
  });
});

test('uses the default port if none is given', () => {
  const [target] = targetsOf(parseConninfo('host=db-a user=r'));
  expect([a, b, node('other', 'db-a:5433')].map((to) => leadsTo(target ?? {}, c, to))).toEqual([
    true,
    false,
    false,
  ]);
});

test('matches a server by its hostaddr', () => {
  const conninfo = 'host=db-b,here hostaddr=10.0.0.2,10.0.0.1 port=5432';
  const at = node('a', '10.0.0.1:5432');
  expect(leadsTo(connectedTo({ host: 'here', port: '5432' }, conninfo), b, at)).toBe(true);
  expect(leadsTo(connectedTo({ host: 'db-b', port: '5432' }, conninfo), b, at)).toBe(false);
  expect(connectedTo({ host: 'other', port: '5432' }, conninfo)).toEqual({ host: 'other', port: '5432' });
});

test("resolves sockets and localhost to the replica's own host", () => {
  const other = node('other', 'db-a:5433');
  for (const host of ['', '/run/postgresql', 'localhost', '127.0.0.1']) {
    expect(leadsTo({ host, port: '5433' }, a, other)).toBe(true);
    expect(leadsTo({ host, port: '5433' }, b, other)).toBe(false);
  }
});

test('round-trips a setting with quotes and backslashes', () => {
  const value = String.raw`password='it\'s \\ here' host='a'`;
  const text = writeSetting("primary_conninfo = 'x'\nport = 1\n", 'primary_conninfo', value);
  expect(text).toBe(
    `primary_conninfo = '${String.raw`password=''it\\''s \\\\ here'' host=''a''`}'\nport = 1\n`,
  );
  expect(readSetting(text, 'primary_conninfo')).toBe(value);
  expect(readSetting(writeSetting(text, 'primary_conninfo', 'y'), 'primary_conninfo')).toBe('y');
});

test.each([
  ["a = '1'\n\n  a='2' # why\r\nab = 3", "a = '1'\n\n  a='$&' # why\r\nab = 3"],
  ['a 1#why\n', "a '$&'#why\n"],
  ["a = '1'\nA = 2", "a = '1'\nA = 2\na = '$&'\n"],
  ["a = '1'\ninclude 'b'\n", "a = '1'\ninclude 'b'\na = '$&'\n"],
])('changes only the effective value of a setting in %j', (before, after) => {
  expect(writeSetting(before, 'a', '$&')).toBe(after);
});

test('keeps the bytes of other lines that are not UTF-8', () => {
  const original = Buffer.from("search_path = 'café'\n", 'latin1');
  expect(withOriginalBytes(writeSetting(original.toString(), 'a', 'é'), original)).toEqual(
    Buffer.concat([original, Buffer.from("a = 'é'\n")]),
  );
});
