import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';

/*
 * npm run test:trains -- [--seed 1] [--seeds 1000]
 * Trains made from a number, on a clock that jumps: see simulate.ts.
 */
const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, seeds: { type: 'string', default: '1' } },
});
const env = { ...process.env, ROLLGATE_SEED: values.seed, ROLLGATE_SEEDS: values.seeds };
const vitest = spawn('npx', ['vitest', 'run', '--project=trains', 'train.test.ts'], {
  stdio: 'inherit',
  env,
});
vitest.on('exit', (code) => process.exit(code ?? 1));
