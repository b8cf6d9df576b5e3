import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import {
  apiVersion,
  awaitedApproval,
  chaptersOf,
  type ClusterSpec,
  type RunState,
} from '../../../core/index.js';
import { prepareGoTool } from '../../../lab/etcd/binaries.js';
import { clusterDocument, runOn, type ScenarioContext } from '../../../lab/scenario/run.js';
import { createShelfCluster, type ShelfCluster } from '../../../lab/shelf/cluster.js';
import { PipelineSummary } from '../../../activities/report/pipeline-schema.js';
import { checkPipeline, parseSpecs } from '../../../adapters/spec/index.js';
import { runLog } from '../../machines/upgrade.js';
import { adapterWith } from '../../support/adapter-with.js';

/** Makes 1.0.0 a version that has neither the journal engine nor the storage operations. */
const journalSince2 = `case $verb in
  describe) honest "$@" | sed 's/"engines"/"since": { "journal": "2.0.0" }, &/'; exit ;;
  storages | wire | export)
    if [[ $(readlink "\${0%/*}/$ROLLGATE_NODE/current") = */1.0.0 ]]; then echo 'unknown command' >&2; exit 3; fi ;;
esac`;

function pipelineOf(cluster: ClusterSpec, stages: string[]) {
  const document = (kind: string, name: string, spec: object) => ({
    apiVersion,
    kind,
    metadata: { name },
    spec: { cluster: cluster.name, onFailure: 'rollback', ...spec },
  });
  const common = { soak: '0s', probe: { writers: 2, interval: '300ms' } };
  const documents = [
    clusterDocument(cluster),
    document('RollingUpgrade', 'binary', { ...common, to: '2.0.0' }),
    document('ClusterGrowth', 'three', { ...common, seed: 'n1', add: ['n2', 'n3'] }),
    document('ClusterGrowth', 'more', { ...common, add: cluster.nodes.slice(-1).map((n) => n.id) }),
    document('StorageChange', 'engine', {
      ...common,
      to: { engine: 'journal' },
      feedFor: '500ms',
      approvals: { before: ['switchover'] },
    }),
    document('Pipeline', 'release', { stages }),
  ];
  return checkPipeline(parseSpecs(documents.map((d, i) => ({ file: `${i}.json`, text: JSON.stringify(d) }))));
}

/** Returns the version, engines and sample value of each running node. */
async function runningNodes(sample: ShelfCluster): Promise<string[]> {
  const lines = [];
  for (const { id } of sample.cluster.nodes) {
    if ((await sample.node(id, 'status')) === '') continue;
    const version = /^version=(.*)$/m.exec(await sample.admin(id, 'status'))?.[1];
    const value = await sample.admin(id, 'get', '--stale', 'color');
    lines.push([version, ...(await sample.storages(id)), value.trim()].join(' '));
  }
  return lines.sort();
}

function expectRolledBack({ artifacts }: ScenarioContext<ShelfCluster>, state: RunState): void {
  const file = join(artifacts, state.pipeline?.runId ?? '', 'summary.json');
  const { stages, writes } = PipelineSummary.parse(JSON.parse(readFileSync(file, 'utf8')));
  expect(
    stages.map((s) => s.outcome),
    runLog(state),
  ).toEqual(stages.map(() => 'rolled-back'));
  expect(writes?.acknowledged).toBeGreaterThan(0);
  for (const chapter of chaptersOf(state))
    expect(chapter).toMatchObject({
      borrowed: [],
      leftUndone: [],
      writes: { lost: 0, linearizability: { verdict: 'linearizable' } },
    });
}

it.each([
  { stages: ['binary', 'engine'], nodes: 3, spares: 0 },
  { stages: ['three', 'binary', 'more', 'engine'], nodes: 1, spares: 3 },
])(
  'R-SWITCH-5: the pipeline $stages is rolled back from the middle of its storage change',
  async ({ stages, nodes, spares }) => {
    const { program } = await prepareGoTool('linearizability');
    await runOn<ShelfCluster>(
      {
        env: { ROLLGATE_HISTORY_CHECKER: program },
        make: (where) => createShelfCluster({ ...where, nodes, spares, standalone: nodes === 1 }),
        async start(client, cluster) {
          const others = pipelineOf(
            cluster,
            stages.filter((s) => s !== 'binary'),
          );
          // Planning fails until the worker has started.
          const withoutUpgrade = await vi.waitFor(() => client.planPipeline(others), 600_000);
          expect(withoutUpgrade.stages.at(-1)?.plan.refusals[0]?.code).toBe('STORAGE_UNSUPPORTED');
          const input = pipelineOf(cluster, stages);
          const plan = await client.planPipeline(input);
          expect(plan.stages.flatMap((s) => s.plan.refusals)).toEqual([]);
          expect(plan.pointOfNoReturn).toEqual({ stage: 'engine', step: 'accept' });
          return client.startPipeline({ ...input, expectPlan: plan.hash });
        },
      },
      {
        inventory: true,
        before: async (sample) => {
          await sample.admin('n1', 'put', 'color', 'green');
          return adapterWith(sample, journalSince2);
        },
        during: async (context) => {
          await context.until('the replicas use the new engine', (s) => awaitedApproval(s) !== undefined);
          expect(await runningNodes(context.sample)).toEqual([
            '2.0.0 bolt green',
            ...Array<string>(nodes + spares - 1).fill('2.0.0 bolt journal green'),
          ]);
          await context.handle.rollback({ by: 'the test' });
        },
        after: async (context, { state }) => {
          expectRolledBack(context, state);
          expect(await runningNodes(context.sample)).toEqual(Array(nodes).fill('1.0.0 bolt green'));
        },
      },
    );
  },
);
