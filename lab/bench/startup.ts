import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { aligned } from '../../core/format.js';
import { inCheckout } from '../checkout.js';
import { formatDurations, median } from './figures.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 10);

const commands = [
  '--help',
  'major upgrade --help',
  '--version',
  'completion bash',
  'explain STUCK',
  'schema',
];

/** Compares the duration of the commands that do not need Temporal with that of an empty Node.js process. */
export async function benchStartup(signal: AbortSignal): Promise<void> {
  // Node.js reads these at startup, which would slow down the baseline and improve every ratio.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined, NODE_OPTIONS: undefined };
  const baseline = { name: 'empty Node.js process', args: ['-e', ''], ms: [] as number[] };
  const cases = [
    baseline,
    ...commands.map((command) => ({
      name: `rollgate ${command}`,
      args: [inCheckout('dist/client/cli/main.js'), ...command.split(' ')],
      ms: [] as number[],
    })),
  ];
  // Round 0 fills the file system cache.
  for (let round = 0; round <= rounds; round++) {
    for (const { args, ms } of cases) {
      const startedAt = performance.now();
      await promisify(execFile)(process.execPath, args, { env, signal, maxBuffer: Infinity });
      if (round > 0) ms.push(performance.now() - startedAt);
    }
  }
  const rows = cases.map(({ name, ms }) => [
    name,
    formatDurations(ms),
    `ratio ${(median(ms) / median(baseline.ms)).toFixed(1)}`,
  ]);
  console.log(aligned(rows).join('\n'));
}
