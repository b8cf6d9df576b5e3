import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { affectedFiles } from '../../../lab/tests/full/affected.js';
import { selectJobs } from '../../../lab/tests/full/jobs.js';
import { runFile } from '../../../lab/tests/full/run-file.js';
import { runSlice } from '../../../lab/tests/full/slice.js';
import { partOf } from '../../../lab/tests/parts.js';

describe('--changed', () => {
  const all = selectJobs(inCheckout(), []).map(({ file }) => file);
  const affected = (path: string) => affectedFiles(inCheckout(), all, [path]);

  it.each([
    ['adapters/systems/valkey/system.ts', 'machines/redis.long', 'full/etcd/kills'],
    [
      'adapters/systems/postgres/in-place/scripts/work.sh',
      'full/postgres/in-place-kills',
      'full/postgres/kills',
    ],
    ['adapters/systems/postgres/system.ts', 'runs/embedded/upgrade.long', 'adapters/lab/go-module.long'],
    ['lab/scenario/crash/scenario.ts', 'full/etcd/kills', 'machines/init.long'],
    ['test/full/etcd/kills.test.ts', 'full/etcd/kills', 'full/etcd/tls'],
  ])('%s selects %s, but not %s', (path, ...names) => {
    const [selected = '', omitted = ''] = names.map((name) => `test/${name}.test.ts`);
    expect(all).toContain(omitted);
    expect(affected(path).filter((file) => [selected, omitted].includes(file))).toEqual([selected]);
  });

  it('selects every file for shared or unknown code, and none for a manual page', () => {
    for (const path of ['workflows/engine/run.ts', 'package-lock.json', 'lab/worker-main.ts', 'new/file.ts'])
      expect(affected(path)).toEqual(all);
    expect(affected('docs/concepts/comparison.md')).toEqual([]);
  });
});

it('a filter that selects nothing is an error', () => {
  expect(() => selectJobs(inCheckout(), ['etcd', 'test/nowhere'])).toThrow('test/nowhere');
});

it.each([
  [Infinity, [5, 9, 3, 4]],
  [10, [5, 3]],
  [4, [3]],
  [1, [5]],
])('a slice of %d ms runs the files that take %j', async (budget, expected) => {
  const ran: number[] = [];
  await runSlice([5, 9, 3, 4], {
    concurrency: 1,
    remainingMs: () => ran.reduce((left, ms) => left - ms, budget),
    expectedMs: (ms) => ms,
    run: (ms) => Promise.resolve(void ran.push(ms)),
  });
  expect(ran).toEqual(expected);
});

describe('a file', () => {
  const file = 'test/full/etcd/a.test.ts';
  const report = `fs.writeFileSync(process.env.ROLLGATE_TEST_RESULTS, '${JSON.stringify({ file, passed: 1, failures: [] })}\\n');`;

  /** Runs the file with a script in place of Vitest. */
  async function run(script: string, limitMs?: number) {
    const root = mkdtempSync(join(tmpdir(), 'rollgate-full-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const [vitest, log] = [join(root, 'node_modules/vitest/vitest.mjs'), join(root, 'log')];
    mkdirSync(dirname(vitest), { recursive: true });
    writeFileSync(vitest, `import fs from 'node:fs'; ${script}`);
    const result = await runFile({ part: partOf('full/etcd/'), file }, root, log, limitMs);
    return { ...result, output: readFileSync(log, 'utf8').trim() };
  }

  it('passes, and its temporary directory is removed', async () => {
    const result = await run(`${report} console.log(process.env.TMPDIR)`);
    expect(result).toMatchObject({ passed: 1, failures: [], output: expect.stringContaining('rollgate-') });
    expect(existsSync(result.output)).toBe(false);
  });

  it.each([
    ['reports nothing', '', undefined],
    ['fails after its tests', `${report} process.exit(1)`, undefined],
    ['exceeds the time limit', `${report} setInterval(() => {}, 1000)`, 300],
  ])('fails if Vitest %s', async (_, script, limitMs) => {
    expect((await run(script, limitMs)).failures).toHaveLength(1);
  });
});
