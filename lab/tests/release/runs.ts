import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Client } from '@temporalio/client';
import { historyToJSON } from '@temporalio/common/proto-utils';
import { writeArtifacts } from '../../../activities/report/write-artifacts.js';
import { revokeRuns } from '../../../adapters/hosts/local/guarded-ops.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { connectTemporal, registerSearchAttributes } from '../../../adapters/temporal/connection.js';
import { awaitedApproval, nodeSpec, outcomeOf } from '../../../core/index.js';
import { SwitchoverSpec } from '../../../core/kinds/switchover/spec.js';
import { inCheckout } from '../../checkout.js';
import { firedFaults } from '../../faults.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { createPlantedCluster } from '../../postgres/planted.js';
import { sampleRehearsal } from '../../postgres/rehearsal.js';
import { type SampleCluster, until } from '../../postgres/sample-cluster.js';
import { crashScenarios } from '../../scenario/crash/index.js';
import { runPipelineScenario } from '../../scenario/migration.js';
import { runOn, runScenario, type ScenarioResult } from '../../scenario/run.js';
import { sweepAfterwards } from '../../sweep.js';
import { startTemporal } from '../../temporal.js';
import { anonymize, copyRecords, writeFixture } from './files.js';

/** These crash scenarios run without faults. Together with `ownRuns`, they cover every kind of run. */
const scenarioNames = [
  'back',
  'restart',
  'single-server-task',
  'storage',
  'postgres-grows',
  'postgres-shrinks',
  'in-place-backup',
  'in-place-back',
  'etcd-up',
  'formation',
  'migration',
  'migration-from-standby',
  'own-switch',
  'own-drain',
];

type RecordHistory = (state: 'open' | 'ended', name: string, cluster: string) => Promise<void>;

/** Performs runs on real servers, and records their histories, summaries and on-host records. */
export async function recordRuns(directory: string): Promise<void> {
  const records = join(directory, 'records');
  for (const path of [records, join(directory, 'histories')]) rmSync(path, { recursive: true, force: true });
  const cleanUp = sweepAfterwards();
  const temporal = await startTemporal({ onProgress: console.error });
  process.env.TEMPORAL_ADDRESS = temporal.address;
  try {
    const { connection, namespace } = await connectTemporal();
    await registerSearchAttributes(connection, namespace);
    const { workflow } = new Client({ connection, namespace });
    const recordHistory: RecordHistory = async (state, name, cluster) => {
      const history = await workflow.getHandle(`rollgate/${cluster}`).fetchHistory();
      const path = join(directory, 'histories', state, `${name}.json.gz`);
      writeFixture(path, anonymizeHistory(historyToJSON(history)));
    };
    const runs = Object.entries(ownRuns(records, recordHistory));
    for (const name of scenarioNames) runs.push([name, () => runWithoutFaults(name)]);
    for (const [name, run] of runs) {
      const { state } = await run();
      // Crash scenarios check their own outcome. The rehearsal fails because its cluster has planted problems.
      const expected = name === 'rehearsal' ? 'failed' : 'completed';
      if (!scenarioNames.includes(name) && outcomeOf(state) !== expected)
        throw new Error(`run ${name} ended as ${outcomeOf(state)} instead of ${expected}`);
      await recordHistory('ended', name, state.run.cluster);
      const summary = join((await writeArtifacts(state, tmpdir())).directory, 'summary.json');
      writeFixture(join(records, 'summaries', `${name}.json.gz`), anonymize(readFileSync(summary, 'utf8')));
      console.log(`${name}: ${outcomeOf(state)}`);
    }
    await connection.close();
    recordTrainAndLauncher(join(directory, 'histories/ended'));
  } finally {
    await temporal.stop();
    await cleanUp();
  }
}

async function runWithoutFaults(name: string): Promise<ScenarioResult> {
  const scenario = crashScenarios[name];
  if (!scenario) throw new Error(`scenario ${name} does not exist`);
  const { result, objections } = await scenario.run([]);
  if (objections.length > 0) throw new Error(`scenario ${name} failed: ${objections.join('; ')}`);
  return result;
}

/** These workflows only start and follow runs, so their histories come from tests with modeled clusters. */
function recordTrainAndLauncher(histories: string): void {
  const recorded = join(tmpdir(), 'histories');
  const files = ['test/saga/train/workflow.long.test.ts', 'test/saga/client/launcher.test.ts'];
  execFileSync(inCheckout('node_modules/.bin/vitest'), ['run', '--project=saga', ...files], {
    cwd: inCheckout(),
    env: { ...process.env, TEMPORAL_ADDRESS: undefined, ROLLGATE_RECORD_HISTORIES: recorded },
    stdio: 'inherit',
  });
  for (const file of readdirSync(recorded))
    writeFixture(join(histories, `${file}.gz`), anonymizeHistory(readFileSync(join(recorded, file), 'utf8')));
}

const anonymizeHistory = (json: string): string =>
  anonymize(
    JSON.stringify(JSON.parse(json), (key, value: unknown) =>
      key === 'data' && typeof value === 'string'
        ? Buffer.from(anonymize(Buffer.from(value, 'base64').toString())).toString('base64')
        : value,
    ),
  );

/** The runs that have no crash scenario, or whose files must be copied before the cluster is destroyed. */
const ownRuns = (
  records: string,
  recordHistory: RecordHistory,
): Record<string, () => Promise<ScenarioResult>> => ({
  upgrade: () =>
    runScenario({
      upgrade: { approvals: { before: ['switchover'] }, timeouts: { switchover: '3m' } },
      faults: [{ activity: 'settlePrimary', at: 'suspended', step: 'promote', nth: 1, node: 'pg-1' }],
      async during(context) {
        const { run, plan } = await context.until('approval', (s) => awaitedApproval(s) !== undefined);
        await recordHistory('open', 'upgrade-waits-for-switchover', run.cluster);
        await context.handle.approve({ by: 'ops', planHash: plan?.hash });
        const faults = join(dirname(context.artifacts), 'faults');
        await until('the primary is fenced', () => Promise.resolve(firedFaults(faults).length > 0));
        await recordHistory('open', 'upgrade-in-switchover', run.cluster);
        const pattern = /data\.rollgate-(run|token)$|standby\.signal$|rollgate\/(journal\.ndjson|pid\.json)$/;
        copyRecords(context.sample.directory, join(records, 'upgrade/nodes'), pattern);
        context.worker.kill();
      },
      async after({ sample }, { artifacts, state }) {
        copyRecords(artifacts, join(records, 'upgrade'), /^summary\.json$|^probe\/(?!sessions$|probe\.log$)/);
        await revokeRuns(layoutOf(nodeSpec(sample.cluster, 'pg-1')), [state.run.id]);
        copyRecords(sample.directory, join(records, 'recover/nodes'), /pg-1\/data\.rollgate-token$/);
      },
    }),
  switchover: () =>
    runOn(
      {
        make: (where) => createSampleCluster({ ...where, artifacts: [] }),
        start: (client, cluster) =>
          client.startRun({
            cluster,
            switchover: SwitchoverSpec.parse({ name: 's', cluster: cluster.name }),
          }),
      },
      {},
    ),
  rehearsal() {
    let sample: SampleCluster;
    return runOn(
      {
        make: async (where) => (sample = await createPlantedCluster(where)),
        start: async (client) => client.startRun(await sampleRehearsal(sample)),
      },
      {
        after(_, { artifacts }) {
          copyRecords(sample.directory, join(records, 'rehearsal/nodes'), /\.rollgate-rehearsal\.json$/);
          copyRecords(artifacts, join(records, 'rehearsal'), /^findings\.json$/);
          return Promise.resolve();
        },
      },
    );
  },
  pipeline: () => runPipelineScenario({}),
});
