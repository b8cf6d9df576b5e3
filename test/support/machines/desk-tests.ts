import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { inCheckout } from '../../../lab/checkout.js';

/** The tests that run programs of ours without machines. */
const deskTests = [
  'machines/errand',
  'machines/scripts',
  'platforms/installed',
  'platforms/local/obstacles',
  'platforms/local/overtaken',
  'platforms/routing',
  'systems/etcd/first-start',
  'systems/etcd/from-package',
  'systems/postgres',
];

/**
 * Run them in a process of their own, in this checkout or a copy of it.
 * @throws Error when one fails, with what vitest has printed
 */
export async function runDeskTests(checkout: string, more: NodeJS.ProcessEnv = {}): Promise<void> {
  const vitest = inCheckout('node_modules/vitest/vitest.mjs');
  const args = [vitest, 'run', '--project=unit', ...deskTests.map((path) => `test/unit/${path}`)];
  const own = Object.entries(process.env).filter(([name]) => !/VITEST|NODE_ENV/.test(name));
  await promisify(execFile)(process.execPath, args, {
    cwd: checkout,
    env: { ...Object.fromEntries(own), ...more },
  });
}
