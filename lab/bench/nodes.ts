import { makePlan } from '../../activities/make-plan.js';
import { settlePrimary } from '../../activities/settle-primary.js';
import { wire } from '../../worker/wiring.js';
import { createSampleCluster } from '../postgres/cluster.js';
import { type SampleCluster, sampleContext } from '../postgres/sample-cluster.js';
import { sampleUpgrade } from '../scenario/run.js';
import { median } from './figures.js';
import { describeLoad, type Spent, spentOn } from './processors.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);

/**
 * A plan, and the look with which each turn of a run begins, on 30 real nodes and on 3, in turns. Without Temporal and the
 * command line, which take the same time for both.
 */
export async function benchNodes(): Promise<void> {
  const samples: SampleCluster[] = [];
  try {
    for (const nodes of [3, 30]) samples.push(await createSampleCluster({ nodes, name: `of-${nodes}` }));
    const took = samples.map((sample) => ({
      work: workOn(sample),
      plan: [] as Spent[],
      turn: [] as Spent[],
    }));
    // The first round only warms up.
    for (let round = 0; round <= rounds; round++) {
      for (const each of took) {
        for (const what of ['plan', 'turn'] as const) {
          const spent = await spentOn(() => each.work[what]());
          if (round > 0) each[what].push(spent);
        }
      }
    }
    for (const what of ['plan', 'turn'] as const) {
      const [few = 0, many = 0] = took.map((each) => Math.round(median(each[what].map((s) => s.ms))));
      const load = describeLoad(took.at(-1)?.[what] ?? [], 'in the worker');
      console.log(
        `${what}, median of ${rounds}   3 nodes ${few} ms   30 nodes ${many} ms   ratio ${(many / few).toFixed(1)}   with 30: ${load}`,
      );
    }
  } finally {
    for (const sample of samples) await sample.destroy();
  }
}

function workOn({ cluster, directory }: SampleCluster) {
  const deps = wire({ artifacts: directory, temporal: 'bench' });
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
