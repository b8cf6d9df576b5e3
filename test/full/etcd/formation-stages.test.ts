import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from '@temporalio/client';
import { expect, it } from 'vitest';
import type { RunHandle } from '../../../client/index.js';
import { formationIn } from '../../../core/kinds/cluster-formation/types.js';
import {
  formationStages,
  nodeSpec,
  outcomeOf,
  valueOf,
  type Plan,
  type RunState,
} from '../../../core/index.js';
import type { FormationStage } from '../../../core/kinds/cluster-formation/spec.js';
import { createEtcdSampleCluster } from '../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import type { ScenarioContext } from '../../../lab/scenario/run.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { expectInitialData, hashAt, only, withData } from '../../support/etcd/data.js';
import { ended, formationOf, retryTransient, startFormation } from '../../support/etcd/other-run.js';
import { expectMembers, expectProof } from '../../support/etcd/proof.js';

type Context = ScenarioContext<EtcdSampleCluster>;

const handover = { leader: 'etcd-2', remove: ['etcd-1'] };

/** The checkpoints of the `init` stage, in order. */
const checkpoints = [
  'mode-preparing-written',
  'snapshot-saved',
  'seed-restored',
  'seed-verified',
  'seeded-finalized',
];

/**
 * The `writeMode` calls, counted across all runs, after which the worker is killed. Run n dies at checkpoint
 * n.
 */
const killedAfter = [1, 3, 6, 10, 15];

const codes = (plan: Plan): string[] => plan.refusals.map((r) => r.code);
const plan = ({ client }: Context, sample: EtcdSampleCluster, change: Record<string, unknown> = {}) =>
  client.planFormation(sample.cluster, formationOf(sample.cluster, change), formationStages);

/** Terminates the workflow through Temporal, so that the run cannot clean up. */
async function terminate({ workflowId, runId }: RunHandle): Promise<void> {
  const { connection, namespace } = await connectTemporal();
  try {
    await new Client({ connection, namespace }).workflow.getHandle(workflowId, runId).terminate();
  } finally {
    await connection.close();
  }
}

/** Starts `init`, waits until the worker is killed at the next planned checkpoint, and terminates the run. */
async function interruptInit(context: Context): Promise<void> {
  const { client, cluster, worker } = context;
  const workers = worker.pids.length;
  const handle = await startFormation(client, cluster, handover, { stages: ['init'] });
  const deadline = Date.now() + 60_000;
  while (worker.pids.length === workers) {
    if (Date.now() > deadline) throw new Error('the worker was not killed');
    await delay(20);
  }
  await terminate(handle);
}

/**
 * Returns the mode file, which records the formation's progress on the host, as `rollgate form status` shows
 * it.
 */
async function modeOf({ client, cluster }: Context) {
  const { mode } = await retryTransient(() =>
    client.inspectFormation(cluster, formationOf(cluster, handover)),
  );
  return valueOf(mode);
}

const runStage = async (context: Context, name: FormationStage): Promise<RunState> =>
  ended(await startFormation(context.client, context.cluster, handover, { stages: [name] }));

async function expectRefusals(context: Context): Promise<void> {
  const { sample } = context;
  expect(await plan(context, sample)).toMatchObject({ kind: 'possible', refusals: [] });

  const { dataDir } = layoutOf(nodeSpec(sample.cluster, 'etcd-3'));
  await mkdir(dataDir, { mode: 0o700 });
  await writeFile(join(dataDir, 'somebody'), 'else');
  const notEmpty = await plan(context, sample);
  expect(notEmpty.refusals).toMatchObject([{ code: 'TARGET_NOT_EMPTY', node: 'etcd-3' }]);
  await rm(dataDir, { recursive: true });

  const three = await createEtcdSampleCluster({
    name: `${sample.cluster.name}-three`,
    version: '3.6.16',
    artifacts: ['3.6.16'],
  });
  try {
    const running = await plan(context, three, { expand: [] });
    expect(running.refusals).toMatchObject([{ code: 'NOT_STANDALONE', node: 'etcd-1' }]);
    expect(running.refusals[0]?.message).toMatch(/3 members.*etcd-[1-3], etcd-[1-3], etcd-[1-3]/);
    await three.stop();
    // A stopped member is recognized from its files. No copy of it is started for further checks.
    expect(codes(await plan(context, three, { expand: [] }))).toEqual(['SEED_UNKNOWN', 'NOT_STANDALONE']);
  } finally {
    await three.destroy();
  }
}

it('R-FORM-3: preserves the data through a kill at every checkpoint, a rollback and a run per stage', async () => {
  const result = await runEtcdScenario({
    sample: { artifacts: ['3.5.35', '3.6.16'] },
    formation: { version: '3.5.35' },
    faults: killedAfter.map((nth) => ({ activity: 'writeMode', at: 'after', nth })),
    before: withData,
    after: async (context, { state, journals }) => {
      const { sample, client, cluster } = context;
      // The data belongs to a later release series than the formation's version. See R-PLAN 2 in
      // test/RULES.md.
      expect(state.plan?.refusals).toMatchObject([{ code: 'VERSION_MISMATCH', node: 'etcd-1' }]);
      expect(Object.values(journals)).toEqual([[], [], []]);
      await expectRefusals(context);

      await interruptInit(context);
      expect(await modeOf(context)).toMatchObject({ mode: 'preparing', checkpoint: checkpoints[0] });
      await interruptInit(context);
      expect(await modeOf(context)).toMatchObject({ mode: 'preparing', checkpoint: checkpoints[1] });
      // A partly prepared node must not start as a standalone. See R-FORM 2.
      await expect(sample.start('etcd-1')).rejects.toMatchObject({
        code: 'HOST_PREPARING',
        message: expect.stringContaining('snapshot-saved') as string,
        remedy: expect.stringContaining('rollgate form init') as string,
      });
      await interruptInit(context);
      expect(await modeOf(context)).toMatchObject({ mode: 'preparing', checkpoint: checkpoints[2] });

      const back = await startFormation(client, cluster, handover, { rollback: true });
      expect(outcomeOf(await ended(back))).toBe('rolled-back');
      expect(await modeOf(context)).toBeUndefined();
      await expectInitialData(sample, ['etcd-1']);
      // The standalone accepts writes again, and those must survive the next attempt too.
      const revision = await sample.put('etcd-1', 'between', 'two attempts');
      const original = await hashAt(sample, 'etcd-1', revision);

      await interruptInit(context);
      expect(await modeOf(context)).toMatchObject({ mode: 'preparing', checkpoint: checkpoints[3] });
      await interruptInit(context);
      expect(await modeOf(context)).toMatchObject({ mode: 'seeded', checkpoint: checkpoints[4] });

      const runs: RunState[] = [];
      for (const name of formationStages) runs.push(await runStage(context, name));
      expect(runs.map((run) => [outcomeOf(run), run.plan?.kind])).toEqual([
        ['completed', 'done'],
        ...Array.from({ length: 4 }, () => ['completed', 'possible']),
      ]);
      expect(runs.flatMap((run) => formationIn(run)?.checkpoints.map((c) => c.name) ?? [])).toEqual([
        'serving',
        'member-added/etcd-2',
        'member-added/etcd-3',
        'leader-moved/etcd-2',
        'member-removed/etcd-1',
      ]);
      for (const run of runs.slice(2)) expectProof(run, 'completed');

      const members = ['etcd-2', 'etcd-3'];
      await expectMembers(only(sample, members), '3.6.16', '3.6');
      expect(await sample.leader()).toBe('etcd-2');
      await expectInitialData(sample, members);
      for (const node of members) {
        expect(await sample.get(node, 'between', { local: true })).toBe('two attempts');
        expect(await hashAt(sample, node, revision)).toEqual(original);
      }
    },
  });
  expect(outcomeOf(result.state)).toBe('failed');
});
