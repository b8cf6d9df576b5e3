import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';

const run = promisify(execFile);

it("R-MIG-6: the sample service's storage engine tests pass", { timeout: 300_000 }, async () => {
  // Use the lab's build flags so that Go reuses its build cache.
  const args = ['test', '-count=1', '-trimpath', '-vet=off', '-tags=release2', '-v', '-run=TestStorage', '.'];
  const { stdout } = await run('go', args, {
    cwd: inCheckout('lab/programs/shelf'),
    env: { ...process.env, CGO_ENABLED: '0' },
  });
  expect(stdout).toMatch(/^--- PASS: TestStorage/m);
});
