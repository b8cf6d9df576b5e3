import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import { nodeSpec, type RunState } from '../../core/index.js';
import { createLocalHost } from '../../hosts/local/host.js';
import { createHosts } from '../../registry/hosts.js';
import { createSystems } from '../../registry/systems.js';
import { createProbeRunner } from '../../probe/runner.js';
import { createSecretResolver } from '../../registry/secrets.js';
import { inCheckout } from '../checkout.js';
import { createSampleCluster } from '../postgres/cluster.js';
import { slotOf } from '../postgres/configuration.js';
import { type SampleCluster, sampleContext, sampleLaunch } from '../postgres/sample-cluster.js';
import { runScenario, type Scenario } from '../scenario/run.js';
import { median, formatDurations } from './figures.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';
import { prepareRelease } from '../released.js';

/*
 * Compares rollgate's switchover and rolling upgrade with a plain script or an earlier release. The variants
 * alternate on identical clusters with eight writers. `ROLLGATE_BENCH_ROUNDS` sets the number of rounds.
 */

const rounds = Number(process.env.ROLLGATE_BENCH_ROUNDS ?? 5);
const intervalMs = 20;
const writers = { writers: 8, interval: `${intervalMs}ms` };

const kill = { activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' } as const;
const killed = async (workers: number): Promise<number> =>
  figuresOf(await localRoll({ faults: [kill], workers })).gapMs;

export async function benchUpgrade(): Promise<void> {
  const none = (): number[] => [];
  const gaps = { script: none(), rollgate: none(), one: none(), two: none() };
  const rolls = { script: none(), rollgate: none() };
  for (let round = 1; round <= rounds; round++) {
    gaps.script.push((await measured((sample) => plainSwitchover(sample, 'pg-1', 'pg-2'))).gapMs);
    rolls.script.push((await measured((sample) => plainRoll(sample, '17.10'))).tookMs);
    await withTemporal(async () => {
      const rollgate = figuresOf(await localRoll());
      gaps.rollgate.push(rollgate.gapMs);
      rolls.rollgate.push(rollgate.tookMs);
      gaps.one.push(await killed(1));
      gaps.two.push(await killed(2));
    });
    console.error(`round ${round}: ${JSON.stringify({ gaps, rolls })}`);
  }
  const compare = ({ script, rollgate }: typeof rolls): string =>
    `script ${median(script)} ms   rollgate ${median(rollgate)} ms   ratio ${(median(rollgate) / median(script)).toFixed(2)}`;
  console.log(`median of ${rounds}, 8 writers with a pause of ${intervalMs} ms, 3 nodes, synchronous ANY 1
write gap of a switchover        ${compare(gaps)}
  the only worker is killed      ${formatDurations(gaps.one)}
  one of two workers is killed   ${formatDurations(gaps.two)}
whole roll                       ${compare(rolls)}`);
}

/** Compares the write gap of a switchover with that of a worker from the previous release. */
export async function benchRelease(): Promise<void> {
  const release = '7f9897c1';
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

/** Measures the write gap when one of two workers is killed during the promotion. */
export async function benchKilled(): Promise<void> {
  const gaps: number[] = [];
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) gaps.push(await killed(2));
  });
  console.log(`write gap when one of two workers is killed   ${formatDurations(gaps)}`);
}

export const localRoll = (
  options: Pick<Scenario, 'faults' | 'workers' | 'env' | 'firstBuild'> = withoutFaults,
): Promise<RunState> =>
  runScenario({ ...options, upgrade: { soak: '0ms', probe: writers } }).then(requireCompleted);

/** Returns the longest write gap, and the time from the first drain until the last node is upgraded. */
function figuresOf(state: RunState): { gapMs: number; tookMs: number } {
  const starts = state.nodes.flatMap((n) => (n.startedAt === undefined ? [] : [Date.parse(n.startedAt)]));
  const ends = state.nodes.flatMap((n) => (n.endedAt === undefined ? [] : [Date.parse(n.endedAt)]));
  return {
    gapMs: state.writes?.writeGaps[0]?.ms ?? Number.NaN,
    tookMs: Math.max(...ends) - Math.min(...starts),
  };
}

/** Runs a script on a new cluster and measures it with rollgate's write probe. */
async function measured(
  script: (sample: SampleCluster) => Promise<void>,
): Promise<{ gapMs: number; tookMs: number }> {
  const work = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  chmodSync(work, 0o755);
  const sample = await createSampleCluster({ directory: join(work, 'cluster'), name: 'bench' });
  try {
    const secrets = createSecretResolver();
    const systems = createSystems({ host: createHosts(), secrets });
    const system = systems('postgres');
    const entry = inCheckout('dist/probe/main.js');
    const probe = createProbeRunner({ system: systems, directory: join(work, 'artifacts'), entry });
    const ctx = { ...sampleContext, runId: 'bench' };
    await system.scratch.create(sample.cluster, ctx);
    await probe.start(sample.cluster, 'bench', { writers: 8, interval: intervalMs, timeout: 5000 }, ctx);
    await delay(1000);
    const startedAt = performance.now();
    await script(sample);
    const tookMs = Math.round(performance.now() - startedAt);
    await delay(1000);
    await probe.stop('bench', ctx);
    const ledger = await probe.ledger(sample.cluster, 'bench', ctx);
    return { gapMs: ledger.writeGaps[0]?.ms ?? 0, tookMs };
  } finally {
    await sample.destroy();
    rmSync(work, { recursive: true, force: true });
  }
}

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
