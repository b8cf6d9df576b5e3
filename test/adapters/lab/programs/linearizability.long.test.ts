import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { inCheckout } from '../../../../lab/checkout.js';

const run = promisify(execFile);
const cwd = inCheckout('lab/programs/linearizability');

it("R-PROOF-2: the checker's Go tests pass", { timeout: 300_000 }, async () => {
  await run('go', ['vet', './...'], { cwd });
  const { stdout } = await run('go', ['test', '-count=1', './...'], { cwd });
  expect(stdout).toMatch(/^ok\s/m);
});
