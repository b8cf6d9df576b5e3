import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { pendingFiles, readResults } from '../../../lab/tests/results.js';
import { runVitest } from '../../support/vitest.js';

/** Runs tests with the project's own retry and reporter settings. `once(fail)` fails on its first attempt only. */
async function runFixture(tests: string) {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'rollgate-retries-')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  symlinkSync(inCheckout('node_modules'), join(directory, 'node_modules'));
  writeFileSync(
    join(directory, 'vitest.config.mts'),
    `import config from ${JSON.stringify(inCheckout('vitest.config.ts'))};
     export default { test: { ...config.test, projects: undefined } };`,
  );
  writeFileSync(
    join(directory, 'a.test.ts'),
    `import { expect, it } from 'vitest';
     import { failSetup } from ${JSON.stringify(inCheckout('lab/tests/retry.ts'))};
     const once = (fail, calls = 0) => () => { if (calls++ === 0) fail(); };
     ${tests}`,
  );
  const path = join(directory, 'results');
  const ended = await runVitest(directory, [], { ROLLGATE_TEST_RESULTS: path });
  const results = readResults(path);
  return { ...ended, results, pending: pendingFiles(['a.test.ts'], results) };
}

it('a failed setup is retried, and listed at the end with its first error', async () => {
  expect(await runFixture(`it('flaky', once(() => failSetup('port in use')))`)).toMatchObject({
    code: 0,
    output: /Retried tests \(1\):\n {2}a.test.ts > flaky: test setup failed: port in use/,
    pending: [],
  });
});

it('a lost write, two primaries and a client error are not retried', async () => {
  const ended = await runFixture(`
    it('lost write', once(() => expect({ lost: 1 }).toEqual({ lost: 0 })));
    it('two primaries', once(() => expect(['a', 'b']).toHaveLength(1)));
    it('client error', once(() => { throw new Error('read ECONNRESET'); }));`);
  expect(ended).toMatchObject({ code: 1, results: [{ passed: 0, retries: [] }], pending: ['a.test.ts'] });
});

it.each([
  ['a test that grants itself a retry', `it('race', { retry: 1 }, once(() => expect(1).toBe(0)))`],
  [
    'an unhandled rejection',
    `it('late', () => new Promise((done) => { Promise.reject(new Error('late')); setTimeout(done); }))`,
  ],
])('%s fails the run, and a resumed run repeats the file', async (_, tests) => {
  expect(await runFixture(tests)).toMatchObject({ code: 1, pending: ['a.test.ts'] });
});
