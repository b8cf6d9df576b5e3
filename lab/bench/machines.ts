import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { EffectContext, RunState } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';
import { buildInvocation } from '../../shell/invocation.js';
import { openShell } from '../../shell/shell.js';
import { createHosts } from '../../registry/hosts.js';
import { createSystems } from '../../registry/systems.js';
import { createProbeRunner } from '../../probe/runner.js';
import { createSecretResolver } from '../../registry/secrets.js';
import { inCheckout } from '../checkout.js';
import { machineName, sshConfig } from '../machines/machine.js';
import {
  createMachineCluster,
  dataDir,
  etc,
  type MachineCluster,
  unit,
} from '../machines/postgres-cluster.js';
import { runOn } from '../scenario/run.js';
import { median } from './figures.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);
const intervalMs = 20;
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'bench',
};

/**
 * Compares the write gap of a rollgate switchover with that of a hand-written script. Both use SSH and
 * systemd on the test machines, and they alternate under the same write load.
 */
export async function benchMachines(): Promise<void> {
  const gaps = { script: [] as number[], rollgate: [] as number[] };
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      gaps.script.push(await measureScript());
      gaps.rollgate.push((await upgradeOnMachines()).writes?.writeGaps[0]?.ms ?? Number.NaN);
      console.error(`round ${round}: ${JSON.stringify(gaps)}`);
    }
  });
  const [script, rollgate] = [median(gaps.script), median(gaps.rollgate)];
  console.log(
    `write gap of a switchover over ssh and systemd, median of ${rounds}   script ${script} ms   rollgate ${rollgate} ms   ratio ${(rollgate / script).toFixed(2)}`,
  );
}

export function upgradeOnMachines(): Promise<RunState> {
  return runOn(
    {
      make: createMachineCluster,
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            name: 'bench',
            cluster: cluster.name,
            to: '17.10',
            soak: '0ms',
            probe: { writers: 8, interval: `${intervalMs}ms` },
          }),
        }),
    },
    withoutFaults,
  ).then(requireCompleted);
}

/** Runs the scripted switchover on a new cluster and returns its write gap in milliseconds. */
async function measureScript(): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const sample = await createMachineCluster({ name: 'bench', directory });
  try {
    const systems = createSystems({ host: createHosts(), secrets: createSecretResolver() });
    const entry = inCheckout('dist/probe/main.js');
    const probe = createProbeRunner({ system: systems, directory, entry });
    await systems('postgres').scratch.create(sample.cluster, ctx);
    await probe.start(sample.cluster, 'bench', { writers: 8, interval: intervalMs, timeout: 5000 }, ctx);
    await delay(1000);
    await scriptedSwitchover(sample);
    await delay(1000);
    await probe.stop('bench', ctx);
    const { writeGaps, lost } = await probe.ledger(sample.cluster, 'bench', ctx);
    if (lost !== 0) throw new Error('the script lost writes');
    return writeGaps[0]?.ms ?? Number.NaN;
  } finally {
    await sample.destroy();
    rmSync(directory, { recursive: true });
  }
}

/**
 * Switches over from n1 to n2 as an expert's script would. After preparing slots and connections, it disables
 * automatic startup, stops n1 with a signal and reads the shutdown checkpoint LSN from the control file. It
 * promotes n2 only after n2 has replayed that LSN.
 */
async function scriptedSwitchover(sample: MachineCluster): Promise<void> {
  const shell = openShell(
    buildInvocation({ kind: 'ssh', destination: machineName(1), config: sshConfig() }, ['/bin/sh']),
  );
  const run = async (script: string): Promise<string> => {
    const { code, stdout, stderr } = await shell.run(script, [], { timeoutMs: 20_000, signal: ctx.signal });
    if (code !== 0) throw new Error(`${machineName(1)}: ${stderr}`);
    return stdout.toString();
  };
  const [from, to] = [await sample.connect('n1'), await sample.connect('n2')];
  try {
    await to.query("SELECT pg_create_physical_replication_slot(id, true) FROM unnest('{n1,n3}'::name[]) id");
    const bystander = await sample.connect('n3');
    const { rows } = await bystander.query<{ info: string }>(
      "SELECT current_setting('primary_conninfo') info",
    );
    const conninfo = (rows[0]?.info ?? '').replace('10.78.0.1', '10.78.0.2');
    await bystander.query(`ALTER SYSTEM SET primary_conninfo = ${bystander.escapeLiteral(conninfo)}`);
    await bystander.query('SELECT pg_reload_conf()');
    await bystander.end();
    await from.query('CHECKPOINT');
    await run('true');
    await run(`echo disabled > ${etc}/start.conf`);
    await run(`pid=$(head -n 1 ${dataDir}/postmaster.pid)
      systemctl kill --kill-whom=main -s INT ${unit}; timeout 60 tail --pid="$pid" -s 0.005 -f /dev/null`);
    const control = await run(
      `LC_ALL=C pg_controldata ${dataDir} || /usr/lib/postgresql/17/bin/pg_controldata ${dataDir}`,
    );
    const shutdownLsn = /Latest checkpoint location: +(\S+)/.exec(control)?.[1];
    if (!/state: +shut down\n/.test(control) || shutdownLsn === undefined)
      throw new Error(`${unit} did not shut down cleanly`);
    for (;;) {
      const replayed = await to.query<{ has: boolean }>(
        'SELECT pg_last_wal_replay_lsn() > $1::pg_lsn AS has',
        [shutdownLsn],
      );
      if (replayed.rows[0]?.has === true) break;
      await delay(2);
    }
    await to.query('SELECT pg_promote(true)');
  } finally {
    shell.end();
    await Promise.allSettled([from.end(), to.end()]);
  }
}
