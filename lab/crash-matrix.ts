import { outcomeOf } from '../core/run/status.js';
import { parseArgs } from 'node:util';
import { connectTemporal, registerSearchAttributes } from '../adapters/temporal/connection.js';
import type { PlannedFault } from './faults.js';
import { runWithMachines } from './machines/machine.js';
import { crashScenarios, machineCrashScenarios } from './scenario/crash/index.js';
import { type CrashScenario, everyBoundary } from './scenario/crash/scenario.js';
import { sweepAfterwards } from './sweep.js';
import { startTemporal } from './temporal.js';

/**
 * Runs every crash scenario once for each boundary of each mutating activity, kills the worker at that
 * boundary, and prints a table of results. `--scenario forward` selects one scenario, and `--only
 * settlePrimary` one activity. `--scenario patroni` starts the test machines and takes two minutes per kill.
 */
const { values } = parseArgs({ options: { scenario: { type: 'string' }, only: { type: 'string' } } });
const killedAt = ({ at, activity, step, group }: PlannedFault): string =>
  `${at} ${step ?? activity}${group === undefined ? '' : ` in ${group}`}`;
const hasMachines = process.env['LAB_SSH_CONFIG'] !== undefined;
if (!hasMachines && Object.hasOwn(machineCrashScenarios, values.scenario ?? '')) {
  process.exitCode = await runWithMachines('dist/lab/crash-matrix.js', process.argv.slice(2));
} else {
  await runMatrix({ ...crashScenarios, ...(hasMachines && machineCrashScenarios) });
}

async function runMatrix(scenarios: Readonly<Record<string, CrashScenario>>): Promise<void> {
  const cleanUp = sweepAfterwards();
  const temporal = await startTemporal({ onProgress: (line) => console.error(line) });
  process.env.TEMPORAL_ADDRESS = temporal.address;
  let failed = 0;
  let passed = 0;
  try {
    const { connection, namespace } = await connectTemporal();
    await registerSearchAttributes(connection, namespace);
    await connection.close();
    console.log(
      `${'scenario'.padEnd(16)}${'killed'.padEnd(32)}${'outcome'.padEnd(13)}${'acknowledged'.padEnd(14)}lost  gap ms  verdict`,
    );
    for (const [name, crash] of Object.entries(scenarios)) {
      if (values.scenario !== undefined && values.scenario !== name) continue;
      for (const fault of everyBoundary(crash)) {
        if (values.only !== undefined && values.only !== fault.activity) continue;
        const problems: string[] = [];
        try {
          const { result, objections: violations } = await crash.run([fault]);
          const { state, fired } = result;
          problems.push(...violations);
          if (fired.length !== 1) problems.push('the fault did not fire');
          const { acknowledged, lost, writeGaps } = state.writes ?? {};
          console.log(
            `${name.padEnd(16)}${killedAt(fault).padEnd(32)}${outcomeOf(state).padEnd(13)}${String(acknowledged ?? '?').padEnd(14)}${String(lost ?? '?').padEnd(6)}${String(writeGaps?.[0]?.ms ?? '?').padEnd(8)}${problems.join('; ') || 'passed'}`,
          );
        } catch (error) {
          problems.push(error instanceof Error ? error.message : String(error));
          console.log(`${name.padEnd(16)}${killedAt(fault).padEnd(32)}${problems.join('; ')}`);
        }
        if (problems.length > 0) failed++;
        else passed++;
      }
    }
  } finally {
    await temporal.stop();
    await cleanUp();
  }
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed > 0 ? 1 : 0;
}
