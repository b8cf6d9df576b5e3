import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createLocalHost } from '../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../../adapters/hosts/local/run-as.js';
import { nodeSpec } from '../../../core/index.js';
import { SwitchoverSpec } from '../../../core/kinds/switchover/spec.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { runSql } from '../../postgres/run-sql.js';
import { type SampleCluster, sampleContext, sampleLaunch, until } from '../../postgres/sample-cluster.js';
import { dataOf } from '../../postgres/storage.js';
import { type BenchStage, populateSource } from '../migration/stage.js';
import { type LostWork, startLoad } from './lost-work.js';
import { compareLostWork, measureUnder, type Method } from './rounds.js';

const rows = 400_000;
export const profiles = `CREATE TABLE profiles (id int PRIMARY KEY, body text);
  INSERT INTO profiles SELECT i, repeat(md5(i::text), 29) FROM generate_series(1, ${rows}) i`;

export const lookUpProfiles = (): string =>
  `SELECT sum(length(body)) FROM profiles WHERE id IN (${Array.from({ length: 10 }, () => randomInt(1, rows)).join()})`;

const group = '/sys/fs/cgroup/blkio/rollgate-bench';

/** Evicts the files of a stopped node, and limits its reads to those of a gp3 volume with the default settings. */
const coolDown = `
  find "$data" -type f -exec sync {} + -exec sh -c 'for file; do dd if="$file" iflag=nocache count=0 status=none; done' sh {} +
  mkdir -p ${group}; device=$(stat -c %Hd:%Ld "$data")
  echo "$device 3000" >${group}/blkio.throttle.read_iops_device
  echo "$device 131072000" >${group}/blkio.throttle.read_bps_device`;

/** Measures the lost work in a switchover to a rebooted node, in turns with a script. Requires root and cgroups v1. */
export const benchPrewarm = (signal: AbortSignal): Promise<void> =>
  compareLostWork(signal, { script: withScript, rollgate: withRollgate }, measure);

async function onNode(sample: SampleCluster, node: string, script: string, asRoot = false): Promise<void> {
  const owner = asRoot ? {} : await resolveOwner(layoutOf(nodeSpec(sample.cluster, node)));
  const bin = `${sample.cluster.artifacts['17.5']?.path ?? ''}/bin`;
  const env = { PATH: `${bin}:${process.env['PATH'] ?? ''}`, data: dataOf(sample, node) };
  await promisify(execFile)('sh', ['-ec', script], { ...owner, cwd: '/', env });
}

async function measure(stage: BenchStage, name: string, switchOver: Method): Promise<LostWork> {
  const directory = join(stage.work, name);
  const settings = { shared_buffers: '512MB' };
  const sample = await createSampleCluster({ name, directory, nodes: 2, synchronous: null, settings });
  try {
    await populateSource(sample.connection('pg-1'), [profiles], stage.signal);
    await reboot(sample);
    const load = startLoad(() => findPrimary(sample), 8, lookUpProfiles, stage.signal);
    return await measureUnder(load, (recovery) => switchOver(stage, sample, recovery));
  } finally {
    await sample.destroy();
    await onNode(sample, 'pg-1', `[ ! -d ${group} ] || rmdir ${group}`, true);
  }
}

async function reboot(sample: SampleCluster): Promise<void> {
  const isCurrent = async (): Promise<boolean> =>
    (
      await runSql(
        sample,
        'pg-1',
        'postgres',
        'SELECT FROM pg_stat_replication WHERE replay_lsn = pg_current_wal_lsn()',
      )
    ).length > 0;
  await runSql(sample, 'pg-1', 'postgres', 'CHECKPOINT');
  await until('the replica is current', isCurrent);
  const host = createLocalHost()(nodeSpec(sample.cluster, 'pg-2'));
  const launch = sampleLaunch(host.node);
  await host.lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 50 }, sampleContext);
  await onNode(sample, 'pg-2', coolDown, true);
  await host.lifecycle.start(launch, sampleContext);
  await until('the replica is current', isCurrent);
  await onNode(sample, 'pg-2', `head -n 1 "$data/postmaster.pid" >${group}/cgroup.procs`, true);
}

async function findPrimary(sample: SampleCluster) {
  const isPrimary =
    (await runSql(sample, 'pg-2', 'postgres', 'SELECT WHERE NOT pg_is_in_recovery()')).length > 0;
  return sample.connection(isPrimary ? 'pg-2' : 'pg-1');
}

const withRollgate: Method = async (stage, { cluster }) => {
  await stage.awaitWorkers();
  const fields = { name: 's', cluster: cluster.name, soak: '0ms', accept: ['asynchronous-replication'] };
  const handle = await stage.client.startRun({ cluster, switchover: SwitchoverSpec.parse(fields) });
  stage.trackRun(handle.runId);
  const { status } = await handle.result();
  if (status.kind !== 'ended' || status.outcome !== 'completed')
    throw new Error(`the switchover failed: ${JSON.stringify(status)}`);
};

const withScript: Method = async (_, sample) => {
  await runSql(sample, 'pg-1', 'postgres', 'CHECKPOINT');
  await onNode(sample, 'pg-1', 'pg_ctl -D "$data" stop');
  await onNode(sample, 'pg-2', 'pg_ctl -D "$data" promote');
};
