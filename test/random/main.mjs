import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';

/*
 * npm run test:random -- --seed 7 [--seeds 20] [--model] [--kind upgrade|growth|storage]
 * Runs made from a number, on real servers, or with --model on models: see generate.ts.
 */
const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    kind: { type: 'string' },
    model: { type: 'boolean', default: false },
  },
});
const env = {
  ...process.env,
  ROLLGATE_SEED: values.seed,
  ROLLGATE_SEEDS: values.seeds,
  ROLLGATE_KIND: values.kind,
};
const project = values.model ? 'random' : 'full-random';
const vitest = spawn('npx', ['vitest', 'run', `--project=${project}`], { stdio: 'inherit', env });
vitest.on('exit', (code) => process.exit(code ?? 1));
