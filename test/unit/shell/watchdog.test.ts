import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { homedir, tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { cancelWatchdog, armWatchdog } from '../../../adapters/shell/watchdog.js';
import { createScripts } from '../../../adapters/shell/scripts.js';

const ctx = { signal: new AbortController().signal };
const run = createScripts()({ kind: 'local' }).asLogin();
let directory: string;
let name: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-watchdog-'));
  name = `test-${process.pid}-${Math.random().toString(36).slice(2)}`;
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const done = async (): Promise<string> => readFile(join(directory, 'done'), 'utf8').catch(() => '');
const isGone = async (): Promise<boolean> => {
  const own = join(homedir(), `.rollgate-${userInfo().uid}`);
  return !(await readdir(own).catch(() => [])).some((file) => file.startsWith(name));
};
const watchdog = (afterMs: number, script = 'echo "$2" >>"$1"', word = 'once') => ({
  name,
  afterMs,
  script,
  args: [join(directory, 'done'), word],
});

test('runs once on the host when its deadline expires', async () => {
  expect(await armWatchdog(run, watchdog(50, 'echo "$2" >>"$1"', `it's "two" words`), ctx)).toBe(true);
  await until('it is done', async () => (await done()) !== '');
  expect(await done()).toBe(`it's "two" words\n`);
  await until('nothing of it is left', isGone);
});

test('is postponed by rearming and does not run after cancellation', async () => {
  await armWatchdog(run, watchdog(300), ctx);
  await armWatchdog(run, watchdog(600_000), ctx);
  // If the first watchdog had not been postponed, it would fire before this one.
  const other = { ...watchdog(700, 'echo other >>"$1"'), name: `${name}-other` };
  await armWatchdog(run, other, ctx);
  await until('the other one is done', async () => (await done()) !== '');
  expect(await done()).toBe('other\n');
  expect(await cancelWatchdog(run, name, ctx)).toBe(true);
  expect(await cancelWatchdog(run, name, ctx)).toBe(true);
  await until('nothing of it is left', isGone);
});

test('cannot be canceled or rearmed while it is running', async () => {
  const slow = watchdog(0, 'echo "$2" >>"$1"; while [ ! -e "$1.end" ]; do sleep 0.05; done');
  await armWatchdog(run, slow, ctx);
  await until('it has begun', async () => (await done()) !== '');
  expect(await cancelWatchdog(run, name, ctx)).toBe(false);
  expect(await armWatchdog(run, slow, ctx)).toBe(false);
  await run('touch "$1.end"', slow.args, ctx);
  await until('it has ended', () => cancelWatchdog(run, name, ctx));
  expect(await done()).toBe('once\n');
});

test('can be armed while exiting watchdogs remove the shared directory', async () => {
  const ends = run(
    'while [ ! -e "$1/end" ]; do rmdir "$2" 2>/dev/null; sleep 0.005; done',
    [directory, join(homedir(), `.rollgate-${userInfo().uid}`)],
    ctx,
  );
  try {
    for (let round = 0; round < 40; round++) {
      expect(await armWatchdog(run, watchdog(600_000), ctx)).toBe(true);
      expect(await cancelWatchdog(run, name, ctx)).toBe(true);
    }
  } finally {
    await writeFile(join(directory, 'end'), '');
    await ends;
  }
});
