import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';
import { createRandom } from '../../core/random.js';

let root: string;
beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'rollgate-entries-'));
});
afterAll(() => rmSync(root, { recursive: true }));

type Files = Readonly<Record<string, string>>;

/**
 * Writes `files` to a temporary directory and runs `parse_config` on them. `main.ini` is the configuration of a
 * process running there, and `named.ini` stands for an entry of `files` in the cluster file.
 */
function asPgbouncerReads(files: Files, ...question: readonly string[]): string {
  const directory = mkdtempSync(join(root, 'files-'));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text.replaceAll('HERE', directory));
  }
  const roots = [
    ...('main.ini' in files ? [`process\t${directory}\t${directory}/main.ini`] : []),
    ...('named.ini' in files ? [`named\t/\t${directory}/named.ini`] : []),
  ];
  const args = question.map((word) => word.replaceAll('HERE', directory));
  const script = `set -fu; . ${inCheckout('adapters/routers/pgbouncer/entries.sh')}; parse_config "$@"`;
  const said = execFileSync('/bin/sh', ['-c', script, 'sh', roots.join('\n'), ...args], { encoding: 'utf8' });
  return said.replaceAll(directory, 'HERE');
}

/** Points `app` to db-2:5433 and returns the contents of the changed files, or the reasons for failure. */
function repoint(files: Files, names = 'app'): Files {
  const lines = asPgbouncerReads(files, 'plan-edits', names, 'db-2:5433').trim().split('\n').filter(Boolean);
  return Object.fromEntries(
    lines.sort().map((line) => {
      const [kind, what = '', why = ''] = line.split('\t');
      if (kind === 'blocker') return [what, why];
      return [what.replace('HERE/', ''), asPgbouncerReads(files, 'print-edited', names, 'db-2:5433', what)];
    }),
  );
}

const inDatabases = (text: string) => `[databases]\n${text}\n[pgbouncer]\nlisten_port = 6432\n`;

describe('R-ROUTE-2: repointing a database entry preserves everything else', () => {
  test.each([
    ['in the usual format', 'app = host=db-1 port=5432 dbname=app', 'app = host=db-2 port=5433 dbname=app'],
    ['without a port', 'app=host=db-1 pool_size=5', 'app=host=db-2 pool_size=5 port=5433'],
    ['in any order', 'app = port=1 dbname=x host=db-1', 'app = port=5433 dbname=x host=db-2'],
    [
      'with extra whitespace',
      '\t app \t=\t host = db-1  port  =5432  ',
      '\t app \t=\t host = db-2  port  =5433  ',
    ],
    ['with quotes', "app = host='db-1' port='5432'", 'app = host=db-2 port=5433'],
    [
      'with a value that looks like a host',
      "app = connect_query='SELECT ''a'' -- host=x' host=db-1 port=5432",
      "app = connect_query='SELECT ''a'' -- host=x' host=db-2 port=5433",
    ],
    ['with a quoted name', "'app' = host=db-1 port=5432", "'app' = host=db-2 port=5433"],
    ['with CRLF line endings', 'app = host=db-1\r', 'app = host=db-2 port=5433\r'],
    ['with several hosts', 'app = host=db-1,db-2 port=5432', 'app = host=db-2 port=5433'],
    [
      'among other entries and comments',
      '; app = host=db-1\n#app = host=db-1\nmyapp = host=db-1\napp.x = host=db-1\napp = host=db-1 port=5432',
      '; app = host=db-1\n#app = host=db-1\nmyapp = host=db-1\napp.x = host=db-1\napp = host=db-2 port=5433',
    ],
    [
      'with a duplicate entry, where the last one wins',
      'app = host=old port=1\napp = host=db-1 port=5432',
      'app = host=old port=1\napp = host=db-2 port=5433',
    ],
    ['by the fallback entry', '* = host=db-1 port=5432', '* = host=db-2 port=5433'],
    [
      'with both an explicit and a fallback entry',
      '* = host=db-1 port=5432\napp = host=db-1 port=5432',
      '* = host=db-1 port=5432\napp = host=db-2 port=5433',
    ],
  ])('%s', (_how, before, after) => {
    expect(repoint({ 'main.ini': inDatabases(before) })).toEqual({ 'main.ini': inDatabases(after) });
  });

  const app = 'app = host=db-1 port=5432\n';
  const there = 'app = host=db-2 port=5433\n';
  const nested = (levels: number): Files => ({
    'main.ini': '[databases]\n%include 1.ini\n',
    ...Object.fromEntries(
      Array.from({ length: levels }, (_, i) => [`${i + 1}.ini`, `%include ${i + 2}.ini\n`]),
    ),
    [`${levels + 1}.ini`]: app,
  });
  test.each<[string, Files, Files]>([
    [
      'in an included file',
      { 'main.ini': inDatabases('%include HERE/a b.ini'), 'a b.ini': app },
      { 'a b.ini': there },
    ],
    [
      'in an include relative to the working directory',
      { 'main.ini': inDatabases('%include d/a.ini'), 'd/a.ini': '%include d/b.ini\n', 'd/b.ini': app },
      { 'd/b.ini': there },
    ],
    ['at the maximum include depth', nested(9), { '10.ini': there }],
    ['in a fragment listed in the cluster file', { 'named.ini': app }, { 'named.ini': there }],
    [
      'in a fragment when the main file has a fallback',
      { 'main.ini': inDatabases('* = host=x\n%include HERE/named.ini'), 'named.ini': app },
      { 'named.ini': there },
    ],
    [
      'in the main file when a fragment has a fallback',
      { 'main.ini': inDatabases(app), 'named.ini': '* = host=db-1\n' },
      { 'main.ini': inDatabases(there) },
    ],
    ['in a file that is right already', { 'main.ini': inDatabases(there) }, {}],
  ])('%s', (_where, files, after) => {
    expect(repoint(files)).toEqual(after);
  });

  test.each<[string, Files, Files]>([
    ['no host', { 'main.ini': inDatabases('app = dbname=app') }, { app: 'has no host= in HERE/main.ini' }],
    ['no entry', { 'main.ini': inDatabases('') }, { app: 'was not found in any configuration file' }],
    [
      'an entry that is only in [users]',
      { 'main.ini': '[users]\napp = pool_size=1\n' },
      { app: 'was not found in any configuration file' },
    ],
    [
      'an invalid value',
      { 'main.ini': inDatabases("app = host='db-1") },
      { app: 'has invalid syntax in HERE/main.ini' },
    ],
    [
      'an included file that is not there',
      { 'main.ini': inDatabases('%include gone.ini') },
      { app: 'was not found: HERE/gone.ini is not readable' },
    ],
    [
      'includes that are nested too deeply',
      nested(10),
      { app: 'was not found: HERE/11.ini is included more than 10 levels deep' },
    ],
    [
      'a syntax error',
      { 'main.ini': inDatabases(`"my app" = host=x\n${app}`) },
      {
        '/syntax': 'PgBouncer would not load HERE/main.ini, which has a syntax error in line 2',
        app: 'was not found: HERE/main.ini has a syntax error in line 2',
      },
    ],
  ])('reports %s before changing anything', (_what, files, why) => {
    expect(repoint(files)).toEqual(why);
  });
});

test('R-ROUTE-2: lists explicit entries to distinguish them from those that the fallback serves', () => {
  const files = { 'main.ini': inDatabases('app = host=a\n* = host=b\n[users]\nx = pool_size=1') };
  expect(asPgbouncerReads(files, 'list-entries').trim().split('\n').sort()).toEqual([
    '*',
    '/main-config',
    'app',
  ]);
});

/** Parses one `[databases]` line into a name and settings, independently of the script under test. */
function entryIn(line: string): [string, Record<string, string>] | undefined {
  const [, name, value = ''] = /^\s*([\w.*-]+)[ \t]*=[ \t]*(.*?)\s*$/.exec(line) ?? [];
  if (name === undefined) return undefined;
  const pairs = value.matchAll(/([^= ]+) *= *(?:'((?:[^']|'')*)'|([^ ]+))/g);
  return [
    name,
    Object.fromEntries([...pairs].map(([, key = '', quoted, bare]) => [key, quoted ?? bare ?? ''])),
  ];
}

test("R-ROUTE-2: changes only the entry's host and port in randomly formatted files", () => {
  const seed = Number(process.env['ROLLGATE_SEED'] ?? 20);
  const { pick, chance, next } = createRandom(seed);
  const some = (most: number): string => ' '.repeat(Math.floor(next() * (most + 1)));
  const pair = (key: string, value: string): string =>
    `${key}${some(1)}=${some(1)}${chance(0.3) ? `'${value}'` : value}`;
  const entry = (name: string): string => {
    const pairs = [
      pair('host', pick(['db-1', '10.0.0.1', 'a.example'])),
      pair('dbname', pick(['app', 'host', 'port'])),
    ];
    if (chance(0.6)) pairs.push(pair('port', pick(['5432', '6543'])));
    if (chance(0.3)) pairs.push(`connect_query='SET x = ''host=y port=1'''`);
    pairs.sort(() => next() - 0.5);
    return `${some(2)}${name}${pick(['', ' ', '\t'])}=${some(2)}${pairs.join(' ' + some(2))}${some(2)}${pick(['', '\r'])}`;
  };
  for (let round = 0; round < 40; round++) {
    const others = Array.from({ length: 6 }, () =>
      pick([
        () => entry(pick(['my-app', 'app2', 'app.x', 'App'])),
        () => '',
        () => `;${entry('app')}`,
        () => `# ${entry('app')}`,
      ])(),
    );
    const at = Math.floor(next() * 7);
    const lines = ['[databases]', ...others.slice(0, at), entry(pick(['app', '*'])), ...others.slice(at)];
    const text = `${lines.join('\n')}\n`;
    const after = (repoint({ 'main.ini': text })['main.ini'] ?? text).split('\n');
    const told = `seed ${seed}, round ${round}:\n${text}`;
    expect(after.toSpliced(at + 1, 1), told).toEqual(text.split('\n').toSpliced(at + 1, 1));
    const [name, settings] = entryIn(lines[at + 1] ?? '') ?? [];
    expect(entryIn(after[at + 1] ?? ''), told).toEqual([name, { ...settings, host: 'db-2', port: '5433' }]);
  }
});

test.each(['', '\n', '\r\n', '\n\n\n'])('R-ROUTE-2: an edit keeps the file ending %j', (ending) => {
  const file = join(root, 'ending.ini');
  const text = (host: string): string => `[databases]\napp = host=${host} port=1\n; café${ending}`;
  writeFileSync(file, text('a'));
  const script = '. ./entries.sh; . ./edit-config.sh; edit_config "$1" app db-2:1';
  execFileSync('/bin/sh', ['-uc', script, 'sh', `named\t/\t${file}`], {
    cwd: inCheckout('adapters/routers/pgbouncer'),
  });
  expect(readFileSync(file, 'utf8')).toBe(text('db-2'));
});
