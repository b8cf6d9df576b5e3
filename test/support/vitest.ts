import { execFile } from 'node:child_process';
import { inCheckout } from '../../lab/checkout.js';

/** Runs Vitest in a separate process that does not inherit the settings of the current run. */
export function runVitest(
  cwd: string,
  args: readonly string[],
  more: NodeJS.ProcessEnv = {},
): Promise<{ code: unknown; output: string }> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/VITEST|NODE_ENV|ROLLGATE_TEST_/.test(name),
  );
  const env = { ...Object.fromEntries(inherited), NO_COLOR: '1', ...more };
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [inCheckout('node_modules/vitest/vitest.mjs'), 'run', ...args],
      { cwd, env },
      (error, stdout, stderr) => resolve({ code: error ? error.code : 0, output: stdout + stderr }),
    );
  });
}
