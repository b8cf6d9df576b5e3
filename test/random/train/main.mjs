import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';

/*
 * Simulates seeded random release trains on a virtual clock (see simulate.ts).
 *
 * npm run test:trains -- [--seed 1] [--seeds 1000]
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
