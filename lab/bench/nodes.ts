import { readFileSync } from 'node:fs';
import { runScenario } from '../scenario/run.js';
import { figuresOf } from './baseline.js';
import { formatDurations, median } from './figures.js';
import { requireCompleted, withoutFaults, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 3);
const sizes = [3, 30];

/** Compares the worker's CPU time for each upgraded node in a small and a large PostgreSQL cluster. Requires Linux. */
export async function benchNodes(): Promise<void> {
  const results = sizes.map((nodes) => ({ nodes, cpuMs: new Array<number>(), tookMs: new Array<number>() }));
  await withTemporal(async () => {
    for (let round = 1; round <= rounds; round++) {
      for (const result of results) {
        const { cpuMs, tookMs } = await measureUpgrade(result.nodes);
        result.cpuMs.push(cpuMs / result.nodes);
        result.tookMs.push(tookMs / result.nodes);
      }
      console.error(`round ${round}: ${JSON.stringify(results)}`);
    }
  });
  for (const { nodes, cpuMs, tookMs } of results) {
    console.log(`${nodes} nodes, for each node
  worker CPU time   ${formatDurations(cpuMs)}
  elapsed time      ${formatDurations(tookMs)}`);
  }
  const [small = 0, large = 0] = results.map(({ cpuMs }) => median(cpuMs));
  console.log(`ratio of CPU times   ${(large / small).toFixed(2)}`);
}

/** Measures from the end of planning, because the worker's startup would otherwise count against the small cluster. */
async function measureUpgrade(nodes: number): Promise<{ cpuMs: number; tookMs: number }> {
  let cpuMs = 0;
  const result = await runScenario({
    ...withoutFaults,
    sample: { nodes },
    upgrade: { soak: '0ms' },
    async during({ until, worker }) {
      await until('the plan is made', (state) => state.plan !== undefined);
      cpuMs -= readCpuMs(worker.pids.at(-1));
    },
    after({ worker }) {
      cpuMs += readCpuMs(worker.pids.at(-1));
      return Promise.resolve();
    },
  });
  return { cpuMs, tookMs: figuresOf(requireCompleted(result)).tookMs };
}

/** Returns `utime` plus `stime`, which count hundredths of a second. https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html */
function readCpuMs(pid: number | undefined): number {
  const stat = readFileSync(`/proc/${String(pid)}/stat`, 'utf8');
  const [user = 0, system = 0] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 13)
    .map(Number);
  return (user + system) * 10;
}
