import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { runSql } from '../../postgres/run-sql.js';
import { until } from '../../postgres/sample-cluster.js';
import { shop } from '../../postgres/shop.js';
import { enableSlotSync } from '../../postgres/slot-sync.js';
import { median } from '../figures.js';
import { clientCounts, type Commits, measureCommits, perSecond, printSamples } from './commits.js';
import { startRun } from './pauses.js';
import { type BenchPair, type BenchStage, onBenchStage } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);

type Samples = Record<'rollgate' | 'plain', Commits>;

/**
 * Compares the commit rate of a target with a synchronous replica under asynchronous reverse replication with that
 * under a plain subscription. Each round finalizes an upgrade, and then subscribes the source to the target.
 */
export const benchReverse = (signal: AbortSignal): Promise<void> =>
  onBenchStage(signal, async (stage) => {
    const results: Samples[][] = [];
    for (let round = 1; round <= rounds; round++) {
      const samples = await stage.withPair(
        `reverse-${round}`,
        [shop(20_000)],
        (pair) => measure(stage, pair),
        { destinationNodes: 2 },
      );
      stage.say(`round ${round}: ${samples.map((s) => ratioOf(s).toFixed(2)).join(' and ')}`);
      results.push(samples);
    }
    for (const [index, count] of clientCounts.entries()) {
      const samples = results.flatMap((round) => round[index] ?? []);
      console.log(`${count} clients, median of ${rounds}: ratio ${median(samples.map(ratioOf)).toFixed(2)}`);
      for (const name of ['rollgate', 'plain'] as const)
        printSamples(
          name,
          samples.map((s) => s[name]),
        );
    }
  });

const ratioOf = ({ rollgate, plain }: Samples): number => perSecond(rollgate) / perSecond(plain);

async function measure(stage: BenchStage, pair: BenchPair): Promise<Samples[]> {
  const { source, destination } = pair.sample;
  const onTarget = (statement: string) => runSql(destination, 'new-1', 'postgres', statement);
  const measureAll = async (): Promise<Commits[]> => {
    const samples: Commits[] = [];
    // The first load fills the caches, and is discarded.
    for (const count of [32, ...clientCounts]) {
      samples.push(await measureCommits(stage, pair, count, 6000));
      const lagging =
        'SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn < pg_current_wal_lsn() - 100000';
      await until('the source has caught up', async () => (await onTarget(lagging)).length === 0);
    }
    return samples.slice(1);
  };
  await enableSlotSync(destination);
  const run = await startRun(stage, pair, {
    accept: ['reverse-asynchronous'],
    observe: { for: '0ms', synchronousReverse: false },
    cutover: { maxWritePause: '10s' },
  });
  await run.cutOver();
  const { plan } = await run.until('the replica has the slot', (s) => {
    const isReady = migrationIn(s)?.fenceAudit?.reverse?.message.endsWith('new-2') === true;
    return isReady && s.status.kind === 'waiting-for-approval';
  });
  const withRollgate = await measureAll();
  await run.handle.approve({ by: 'the bench', planHash: plan?.hash });
  await run.handle.result();

  const { host, port, user, password } = destination.connection('new-1');
  await onTarget('CREATE PUBLICATION plain FOR TABLES IN SCHEMA shop');
  await runSql(
    source,
    'pg-1',
    'postgres',
    `CREATE SUBSCRIPTION plain CONNECTION 'host=${host} port=${port} user=${user} password=${password} dbname=postgres'
       PUBLICATION plain WITH (copy_data = false, run_as_owner = true)`,
  );
  const plain = await measureAll();
  return withRollgate.flatMap((rollgate, index) => (plain[index] ? { rollgate, plain: plain[index] } : []));
}
