import { makePlan } from '../../activities/make-plan.js';
import { settlePrimary } from '../../activities/settle-primary.js';
import { wireDependencies } from '../../worker/wiring.js';
import { createSampleCluster } from '../postgres/cluster.js';
import { type SampleCluster, sampleContext } from '../postgres/sample-cluster.js';
import { sampleUpgrade } from '../scenario/run.js';
import { median } from './figures.js';
import { describeLoad, type CpuSample, measureCpu } from './cpu-usage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);

/**
 * Compares 3 and 30 nodes on two operations: planning, and the observation that starts each iteration
 * (`turn`) of a run. Temporal and the CLI are excluded because their cost does not depend on the node count.
 */
export async function benchNodes(): Promise<void> {
  const samples: SampleCluster[] = [];
  try {
    for (const nodes of [3, 30]) samples.push(await createSampleCluster({ nodes, name: `of-${nodes}` }));
    const timings = samples.map((sample) => ({
      work: createOperations(sample),
      plan: [] as CpuSample[],
      turn: [] as CpuSample[],
    }));
    // Round 0 is a warm-up.
    for (let round = 0; round <= rounds; round++) {
      for (const timing of timings) {
        for (const operation of ['plan', 'turn'] as const) {
          const spent = await measureCpu(() => timing.work[operation]());
          if (round > 0) timing[operation].push(spent);
        }
      }
    }
    for (const operation of ['plan', 'turn'] as const) {
      const [few = 0, many = 0] = timings.map((timing) =>
        Math.round(median(timing[operation].map((s) => s.ms))),
      );
      const load = describeLoad(timings.at(-1)?.[operation] ?? [], 'in the worker');
      console.log(
        `${operation}, median of ${rounds}   3 nodes ${few} ms   30 nodes ${many} ms   ratio ${(many / few).toFixed(1)}   with 30: ${load}`,
      );
    }
  } finally {
    for (const sample of samples) await sample.destroy();
  }
}

function createOperations({ cluster, directory }: SampleCluster) {
  const deps = wireDependencies({ artifacts: directory, temporal: 'bench' });
  const target = { cluster, runId: sampleContext.runId };
  return {
    async plan(): Promise<void> {
      const { refusals } = await makePlan(
        deps,
        { ...target, upgrade: sampleUpgrade(cluster) },
        sampleContext,
      );
      if (refusals[0]) throw new Error(`the plan is refused: ${refusals[0].message}`);
    },
    async turn(): Promise<void> {
      const limits = { stopMs: 60_000, startMs: 60_000, pollMs: 20 };
      const group = cluster.nodes[0]?.group ?? '';
      await settlePrimary(deps, { ...target, ...limits, group }, sampleContext, 60_000);
      await deps.system(cluster).observe(cluster, sampleContext);
    },
  };
}
