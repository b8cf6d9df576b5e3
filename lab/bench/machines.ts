import { setTimeout as delay } from 'node:timers/promises';
import type { RunState } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { buildInvocation } from '../../adapters/shell/invocation.js';
import { openShell } from '../../adapters/shell/shell.js';
import { machineName, sshConfig } from '../machines/machine.js';
import {
  createMachineCluster,
  dataDir,
  etc,
  type MachineCluster,
  unit,
} from '../machines/postgres-cluster.js';
import { sampleContext as ctx } from '../postgres/sample-cluster.js';
import { runOn } from '../scenario/run.js';
import { type Figures, figuresOf, formatComparison, measureScript, probeSettings } from './baseline.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);

/**
 * Compares the write gap of a rollgate switchover with that of a hand-written script. Both use SSH and
 * systemd on the test machines, and they alternate under the same write load.
 */
export async function benchMachines(): Promise<void> {
  const results = { script: new Array<Figures>(), rollgate: new Array<Figures>() };
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      results.script.push(await measureScript(createMachineCluster, scriptedSwitchover));
      results.rollgate.push(figuresOf(await upgradeOnMachines()));
      console.error(`round ${round}: ${JSON.stringify([results.script.at(-1), results.rollgate.at(-1)])}`);
    }
  });
  console.log(`Write gap of a switchover with SSH and systemd\n${formatComparison('gapMs', results)}`);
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
            probe: probeSettings,
          }),
        }),
    },
    withoutFaults,
  ).then(requireCompleted);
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
