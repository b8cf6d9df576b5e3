import { parseArgs } from 'node:util';
import { connectTemporal, registerSearchAttributes } from '../../temporal/connection.js';
import { besideMachines } from '../machines/machine.js';
import { sweepAfterwards } from '../sweep.js';
import { startTemporal } from '../temporal.js';
import { type Pair, pairsOf } from './generate.js';
import { grounds } from './grounds.js';
import { runPair } from './run.js';

/*
 * npm run test:pairs -- --on postgres [--seed 7] [--pairs 40]
 * npm run test:pairs -- --on postgres --changes several-hosts,no-slots [--accept]
 * `--plan`: only the plans, in a third of the time.
 * What people do to clusters, two changes at a time, and whether a plan that is possible then keeps its word.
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

const ground = grounds[values.on];
if (!ground) throw new Error(`--on is one of ${Object.keys(grounds).join(', ')}`);
const seed = Number(values.seed ?? Math.floor(Math.random() * 1_000_000));
const pairs =
  values.changes === undefined
    ? pairsOf(ground.changes, seed, Number(values.pairs))
    : [named(values.changes)];

function named(names: string): Pair {
  const changes = names.split(',').map((name) => {
    const found = ground?.changes.find((c) => c.name === name);
    if (!found)
      throw new Error(
        `${values.on} has no change ${name}: ${ground?.changes.map((c) => c.name).join(', ') ?? ''}`,
      );
    return found;
  });
  return { changes, accepts: values.accept };
}

if (values.on === 'patroni' && process.env['LAB_SSH_CONFIG'] === undefined) {
  process.exit(await besideMachines('dist/lab/pairs/main.js', process.argv.slice(2)));
}
const swept = sweepAfterwards();
const temporal = await startTemporal({ onProgress: (line) => console.error(line) });
let faulty = 0;
try {
  process.env.TEMPORAL_ADDRESS = temporal.address;
  const { connection, namespace } = await connectTemporal();
  await registerSearchAttributes(connection, namespace);
  await connection.close();
  console.log(`seed ${seed} on ${values.on}, ${pairs.length} pairs`);
  for (const pair of pairs) {
    const names = pair.changes.map((c) => c.name).join(',');
    const { happened, codes, faults } = await runPair(ground, pair, values.plan);
    if (faults.length > 0) faulty++;
    const told = codes.length > 0 ? ` (${codes.join(', ')})` : '';
    console.log(
      `${faults.length > 0 ? '✗' : '✓'} ${names}${pair.accepts ? ' --accept' : ''}: ${happened}${told}`,
    );
    for (const fault of faults) console.log(`    ${fault}`);
  }
} finally {
  await temporal.stop();
  await swept();
}
console.log(`${pairs.length - faulty} as they should be, ${faulty} not`);
process.exit(faulty > 0 ? 1 : 0);
