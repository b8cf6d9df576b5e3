import { spawn } from 'node:child_process';
import { parseArgs } from 'node:util';

/*
 * Executes seeded random runs (see generate.ts) on real servers, or on models with `--model`.
 *
 * npm run test:random -- --seed 7 [--seeds 20] [--model] [--shards | --no-shards]
 * [--kind upgrade|growth|storage|restart|major|in-place|valkey|vault|etcd]
 */
const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    kind: { type: 'string' },
    shards: { type: 'boolean' },
    'no-shards': { type: 'boolean' },
    model: { type: 'boolean', default: false },
  },
});
const env = {
  ...process.env,
  ROLLGATE_SEED: values.seed,
  ROLLGATE_SEEDS: values.seeds,
  ROLLGATE_KIND: values.kind,
  ROLLGATE_SHAPE: values.shards ? 'shards' : values['no-shards'] ? 'one group' : undefined,
};
const files = values.model ? 'test/random/model.test' : `test/random/clusters/${values.kind ?? ''}`;
// These kinds have no sharded clusters.
const excluded = values.shards ? ['--exclude=**/{major,in-place,valkey,vault,etcd}.long.test.ts'] : [];
const vitest = spawn('npx', ['vitest', 'run', files, ...excluded], { stdio: 'inherit', env });
vitest.on('exit', (code) => process.exit(code ?? 1));
