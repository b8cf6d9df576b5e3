import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { freePort } from '../../../lab/free-port.js';

it('two processes never get the same port, although neither listens on its ports', async () => {
  const count = 1000;
  const own = await Promise.all(Array.from({ length: count }, freePort));
  const script = `import(process.argv[1]).then(async ({ freePort }) =>
    console.log(JSON.stringify(await Promise.all(Array.from({ length: ${count} }, freePort)))))`;
  const other = execFileSync(process.execPath, ['-e', script, inCheckout('dist/lab/free-port.js')]);
  expect(new Set([...own, ...JSON.parse(other.toString())]).size).toBe(2 * count);
});
