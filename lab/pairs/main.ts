import { parseArgs } from 'node:util';
import { connectTemporal, registerSearchAttributes } from '../../adapters/temporal/connection.js';
import { runWithMachines } from '../machines/machine.js';
import { sweepAfterwards } from '../sweep.js';
import { startTemporal } from '../temporal.js';
import { type Pair, generatePairs } from './generate.js';
import { testbeds } from './testbeds.js';
import { runPair } from './run.js';

/*
 * The pairwise test applies two real-world configuration changes to a cluster and checks that rollgate either
 * rejects the plan for an expected reason or upgrades the cluster safely. Usage:
 *
 * npm run test:pairs -- --on postgres [--seed 7] [--pairs 40]
 * npm run test:pairs -- --on postgres --changes several-hosts,no-slots [--accept]
 *
 * `--plan` checks only the plans, which takes a third of the time.
 */
const { values } = parseArgs({
  options: {
    on: { type: 'string', default: 'postgres' },
    seed: { type: 'string' },
    pairs: { type: 'string', default: '20' },
    changes: { type: 'string' },
    accept: { type: 'boolean', default: false },
    plan: { type: 'boolean', default: false },
  },
});

const testbed = testbeds[values.on];
if (!testbed) throw new Error(`--on must be one of ${Object.keys(testbeds).join(', ')}`);
const seed = Number(values.seed ?? Math.floor(Math.random() * 1_000_000));
const pairs =
  values.changes === undefined
    ? generatePairs(testbed.changes, seed, Number(values.pairs))
    : [parsePair(values.changes)];

function parsePair(names: string): Pair {
  const changes = names.split(',').map((name) => {
    const change = testbed?.changes.find((c) => c.name === name);
    if (!change)
      throw new Error(
        `${values.on} has no change ${name}: ${testbed?.changes.map((c) => c.name).join(', ') ?? ''}`,
      );
    return change;
  });
  return { changes, accepts: values.accept };
}

if (values.on === 'patroni' && process.env['LAB_SSH_CONFIG'] === undefined) {
  process.exit(await runWithMachines('dist/lab/pairs/main.js', process.argv.slice(2)));
}
const cleanUp = sweepAfterwards();
const temporal = await startTemporal({ onProgress: (line) => console.error(line) });
let failed = 0;
try {
  process.env.TEMPORAL_ADDRESS = temporal.address;
  const { connection, namespace } = await connectTemporal();
  await registerSearchAttributes(connection, namespace);
  await connection.close();
  console.log(`seed ${seed} on ${values.on}, ${pairs.length} pairs`);
  for (const pair of pairs) {
    const names = pair.changes.map((c) => c.name).join(',');
    const { outcome, codes, faults } = await runPair(testbed, pair, values.plan);
    if (faults.length > 0) failed++;
    const codeList = codes.length > 0 ? ` (${codes.join(', ')})` : '';
    console.log(
      `${faults.length > 0 ? '✗' : '✓'} ${names}${pair.accepts ? ' --accept' : ''}: ${outcome}${codeList}`,
    );
    for (const fault of faults) console.log(`    ${fault}`);
  }
} finally {
  await temporal.stop();
  await cleanUp();
}
console.log(`${pairs.length - failed} passed, ${failed} failed`);
process.exit(failed > 0 ? 1 : 0);
