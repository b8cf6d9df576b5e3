import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import { nodeSpec, type RunState } from '../../core/index.js';
import { createLocalHost } from '../../adapters/hosts/local/host.js';
import { inCheckout } from '../checkout.js';
import { createSampleCluster } from '../postgres/cluster.js';
import { slotOf } from '../postgres/configuration.js';
import { type SampleCluster, sampleContext, sampleLaunch } from '../postgres/sample-cluster.js';
import { runScenario, type Scenario } from '../scenario/run.js';
import { type Figures, figuresOf, formatComparison, measureScript, probeSettings } from './baseline.js';
import { median, formatDurations } from './figures.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';
import { prepareRelease } from '../released.js';

/*
 * Compares rollgate's switchover and rolling upgrade with a plain script or an earlier release. The variants
 * alternate on identical clusters with eight writers. `ROLLGATE_BENCH_ROUNDS` sets the number of rounds.
 */

const rounds = Number(process.env.ROLLGATE_BENCH_ROUNDS ?? 5);

export async function benchUpgrade(): Promise<void> {
  const results = { script: new Array<Figures>(), rollgate: new Array<Figures>() };
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      results.script.push(await measureScript(createSampleCluster, (sample) => plainRoll(sample, '17.10')));
      results.rollgate.push(figuresOf(await localRoll()));
      console.error(`round ${round}: ${JSON.stringify([results.script.at(-1), results.rollgate.at(-1)])}`);
    }
  });
  console.log(`Write gap\n${formatComparison('gapMs', results)}`);
  console.log(`Time to upgrade three nodes\n${formatComparison('tookMs', results)}`);
}

/** Compares the write gap of a switchover with that of a worker from the previous release. */
export async function benchRelease(): Promise<void> {
  const release = '1a2bcf69';
  const builds = { released: await prepareRelease(release, console.error), current: inCheckout() };
  const gaps = { released: new Array<number>(), current: new Array<number>() };
  const order: (keyof typeof builds)[] = ['released', 'current'];
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      for (const name of order.reverse())
        gaps[name].push(figuresOf(await localRoll({ ...withoutFaults, firstBuild: builds[name] })).gapMs);
      console.error(`round ${round}: ${JSON.stringify(gaps)}`);
    }
  });
  console.log(`Write gap of a switchover in ${rounds} rounds
release ${release}   ${formatDurations(gaps.released)}
this checkout      ${formatDurations(gaps.current)}
ratio of medians   ${(median(gaps.current) / median(gaps.released)).toFixed(2)}`);
}

/** Measures the write gap when a worker is killed between the fence and the promotion. */
export async function benchKilled(): Promise<void> {
  const kill = { activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' } as const;
  const gaps = { one: new Array<number>(), two: new Array<number>() };
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      gaps.one.push(figuresOf(await localRoll({ faults: [kill] })).gapMs);
      gaps.two.push(figuresOf(await localRoll({ faults: [kill], workers: 2 })).gapMs);
    }
  });
  console.log(`Write gap
  the only worker is killed      ${formatDurations(gaps.one)}
  one of two workers is killed   ${formatDurations(gaps.two)}`);
}

export const localRoll = (
  options: Pick<Scenario, 'faults' | 'workers' | 'env' | 'firstBuild'> = withoutFaults,
): Promise<RunState> =>
  runScenario({ ...options, upgrade: { soak: '0ms', probe: probeSettings } }).then(requireCompleted);

/**
 * The baseline is an operator's script without safety checks. It stops and starts processes as rollgate does,
 * so that only the procedure differs.
 */
const host = createLocalHost();

async function withClient<T>(
  sample: SampleCluster,
  node: string,
  body: (client: Client) => Promise<T>,
): Promise<T> {
  const client = new Client(sample.connection(node));
  client.on('error', (error) => {
    console.error(`${node}: ${error.message}`);
  });
  await client.connect();
  try {
    return await body(client);
  } finally {
    await client.end();
  }
}

/** Checkpoints and stops the primary, promotes a replica, and repoints the other replicas. */
async function plainSwitchover(sample: SampleCluster, from: string, to: string): Promise<void> {
  const others = sample.cluster.nodes.map((n) => n.id).filter((id) => id !== from && id !== to);
  await withClient(sample, to, async (client) => {
    for (const node of sample.cluster.nodes.filter((n) => n.id !== to)) {
      await client.query(
        'SELECT pg_create_physical_replication_slot($1, true) WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1::text)',
        [slotOf(node.id)],
      );
    }
  });
  await withClient(sample, from, (client) => client.query('CHECKPOINT'));
  const spec = nodeSpec(sample.cluster, from);
  await host(spec).lifecycle.stop(sampleLaunch(spec), { timeoutMs: 60_000, pollMs: 20 }, sampleContext);
  await withClient(sample, to, (client) => client.query('SELECT pg_promote(true)'));
  for (const other of others) await repoint(sample, other, to);
}

async function repoint(sample: SampleCluster, node: string, to: string): Promise<void> {
  const { port } = sample.connection(to);
  await withClient(sample, node, async (client) => {
    const { rows } = await client.query<{ conninfo: string }>(
      "SELECT current_setting('primary_conninfo') AS conninfo",
    );
    const changed = (rows[0]?.conninfo ?? '').replace(/port\s*=\s*'?\d+'?/, `port=${port}`);
    await client.query(`ALTER SYSTEM SET primary_conninfo = ${client.escapeLiteral(changed)}`);
    await client.query('SELECT pg_reload_conf()');
  });
}

/** Upgrades the replicas, switches over, and upgrades the old primary. */
async function plainRoll(sample: SampleCluster, version: string): Promise<void> {
  for (const id of ['pg-2', 'pg-3']) {
    await swap(sample, id, version);
    await streaming(sample, 'pg-1', 2);
  }
  await plainSwitchover(sample, 'pg-1', 'pg-2');
  const spec = nodeSpec(sample.cluster, 'pg-1');
  const conninfo = await withClient(sample, 'pg-3', async (client) => {
    const { rows } = await client.query<{ conninfo: string }>(
      "SELECT current_setting('primary_conninfo') AS conninfo",
    );
    return (rows[0]?.conninfo ?? '').replace('pg-3', 'pg-1');
  });
  const file = 'postgresql.auto.conf';
  const before = (await host(spec).files.read(file, sampleContext))?.toString() ?? '';
  await host(spec).files.write(
    file,
    `${before}primary_conninfo = '${conninfo.replaceAll("'", "''")}'\n`,
    sampleContext,
  );
  await host(spec).files.write('standby.signal', '', sampleContext);
  await swap(sample, 'pg-1', version);
  await streaming(sample, 'pg-2', 2);
}

async function swap(sample: SampleCluster, id: string, version: string): Promise<void> {
  const spec = nodeSpec(sample.cluster, id);
  const launch = sampleLaunch(spec);
  const artifact = sample.cluster.artifacts[version];
  if (!artifact) throw new Error(`no artifact of ${version}`);
  await host(spec).lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 20 }, sampleContext);
  // A new host has no cached digest, so it reads the binaries for each node, as a script would.
  await createLocalHost()(spec).software.install(version, artifact, launch, sampleContext);
  await host(spec).lifecycle.start(launch, sampleContext);
}

async function streaming(sample: SampleCluster, primary: string, count: number): Promise<void> {
  for (;;) {
    const caughtUp = await withClient(sample, primary, async (client) => {
      const { rows } = await client.query<{ n: number }>(
        "SELECT count(*)::int AS n FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn = sent_lsn",
      );
      return rows[0]?.n ?? 0;
    });
    if (caughtUp >= count) return;
    await delay(50);
  }
}
