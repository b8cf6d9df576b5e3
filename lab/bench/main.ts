import { loadavg } from 'node:os';
import { RollgateError } from '../../core/index.js';
import { runWithMachines } from '../machines/machine.js';
import { benchActions } from './actions/bench.js';
import { benchEtcd } from './etcd.js';
import { nodeAddress, rerunWithKubernetes } from '../kubernetes/commands.js';
import { benchKubernetes } from './kubernetes.js';
import { benchMachines, upgradeOnMachines } from './machines.js';
import { benchCommits, benchMigration } from './migration/bench.js';
import { benchKilledCutover } from './migration/killed.js';
import { benchSize } from './migration/size.js';
import { benchStarts } from './migration/starts.js';
import { benchManyTables } from './migration/tables.js';
import { benchWrites } from './migration/writes.js';
import { benchNodes } from './nodes.js';
import { benchPatroni, switchOverUnderPatroni } from './patroni/bench.js';
import { benchInPlace } from './patroni/in-place.js';
import { benchRepeatedUpgrades } from './patroni/repeated.js';
import { benchPlan } from './plan.js';
import { benchPrewarm } from './recovery/prewarm.js';
import { benchReads } from './recovery/reads.js';
import { benchReverse } from './migration/reverse.js';
import { benchPause } from './trace/pause.js';
import { benchStatistics } from './recovery/statistics.js';
import { benchCompare } from './rehearsal/compare.js';
import { benchRehearsal } from './rehearsal/rehearsal.js';
import { benchStartup } from './startup.js';
import { benchTrace } from './trace/trace.js';
import { benchKilled, benchRelease, benchUpgrade, localRoll } from './upgrade.js';

/** The benchmarks that `npm run bench -- NAME` selects. docs/performance.md describes their methods and results. */
const benches: Readonly<Record<string, (signal: AbortSignal) => Promise<void>>> = {
  upgrade: benchUpgrade,
  killed: benchKilled,
  release: benchRelease,
  migration: benchMigration,
  commits: benchCommits,
  'killed-cutover': benchKilledCutover(2),
  'killed-cutover alone': benchKilledCutover(1),
  tables: benchManyTables,
  major: benchStarts,
  size: benchSize,
  rehearsal: benchRehearsal,
  compare: benchCompare,
  statistics: benchStatistics,
  prewarm: benchPrewarm,
  reads: benchReads,
  reverse: benchReverse,
  writes: benchWrites,
  actions: benchActions,
  plan: benchPlan,
  nodes: benchNodes,
  pause: benchPause,
  etcd: benchEtcd,
  kubernetes: benchKubernetes,
  startup: benchStartup,
  machines: benchMachines,
  patroni: benchPatroni,
  'in-place patroni': benchInPlace,
  'repeat patroni': benchRepeatedUpgrades(false),
  'repeat through patroni': benchRepeatedUpgrades(true),
  trace: benchTrace('A switchover on one machine', localRoll),
  'trace machines': benchTrace('A switchover over ssh and systemd', upgradeOnMachines),
  'trace patroni': benchTrace('A switchover under Patroni', switchOverUnderPatroni),
  'trace distant patroni': benchTrace('A switchover 50 ms from the hosts', () => switchOverUnderPatroni(50)),
};

const words = process.argv.slice(2);
const chosen = benches[words.join(' ') || 'upgrade'];
const onMachines = ['machines', 'patroni'].includes(words.at(-1) ?? '');
if (!chosen) {
  console.error(`there is no bench "${words.join(' ')}"; there are: ${Object.keys(benches).join(', ')}`);
  process.exitCode = 2;
} else if (chosen === benchKubernetes && nodeAddress === undefined) {
  process.exitCode = rerunWithKubernetes();
} else if (onMachines && process.env['LAB_SSH_CONFIG'] === undefined) {
  process.exitCode = await runWithMachines('dist/lab/bench/main.js', words);
} else {
  const interrupt = new AbortController();
  // npm forwards Ctrl-C, so it arrives twice. Test machines need no cleanup, because they stop with this process.
  for (const signal of onMachines ? [] : (['SIGINT', 'SIGTERM'] as const)) {
    process.on(signal, () => interrupt.abort(new Error(`interrupted by ${signal}`)));
  }
  try {
    const [before = 0] = loadavg();
    await chosen(interrupt.signal);
    const [, after = 0] = loadavg();
    console.log(`load average: ${before.toFixed(1)} before, ${after.toFixed(1)} in the last five minutes`);
  } catch (error) {
    process.exitCode = 1;
    if (interrupt.signal.aborted) console.error('Interrupted. All temporary clusters were removed.');
    else if (error instanceof RollgateError) {
      console.error(`error ${error.code}: ${error.message}\n  remedy: ${error.remedy}`);
    } else throw error;
  }
}
