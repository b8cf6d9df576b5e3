import { readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf, awaitedApproval } from '../../../core/index.js';
import { StorageChangeSpec } from '../../../core/kinds/storage-change/spec.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import type { SampleCluster } from '../../postgres/sample-cluster.js';
import { checkPages, dataOf, findStorageLeftovers, newDisk } from '../../postgres/storage.js';
import { inspectNodes } from '../leftovers.js';
import { runOn, type ScenarioSteps } from '../run.js';
import {
  type CrashExpectation,
  crashScenario,
  type CrashScenario,
  type Expect,
  storageActivities as activities,
} from './scenario.js';

/**
 * Returns the crash scenarios (see `scenario.ts`) for a storage change on three PostgreSQL nodes under load.
 * @param nodes the nodes to change, by default all
 */
export const postgresStorageCrashes = (
  nodes?: readonly string[],
): Record<'storage-back' | 'storage', CrashScenario> => ({
  'storage-back': scenario(
    {
      title: 'a change of storage that is aborted before its acceptance, and rolled back by the next run',
      activities,
      outcome: 'rolled-back',
    },
    nodes,
  ),
  storage: scenario(
    {
      title: 'one node after the other moves to a directory with checksums',
      activities,
      outcome: 'completed',
    },
    nodes,
  ),
});

function scenario(end: CrashExpectation, nodes: readonly string[] | undefined): CrashScenario {
  const completes = end.outcome === 'completed';
  return crashScenario<SampleCluster>(end, {
    run: (steps) =>
      runChange(nodes, {
        ...steps,
        async during(context) {
          const { until } = context;
          // Wait for one node at a time, because each wait has a time limit and worker kills slow the run
          // down.
          for (let count = 1; count <= (nodes?.length ?? 3); count++)
            await until(`${count} have changed`, (s) => 'changed' in s && s.changed.length >= count);
          const { plan } = await until(
            'the change waits to be accepted',
            (s) => awaitedApproval(s) !== undefined,
          );
          if (completes) {
            await context.handle.approve({ by: 'the test', planHash: plan?.hash });
            return;
          }
          // A later run must be able to roll back the changes of an aborted run.
          await context.handle.abort({ by: 'the test' });
          await context.handle.result();
          await context.startAgain();
          await until('the second run waits for approval', (s) => awaitedApproval(s) !== undefined);
          await context.handle.rollback({ by: 'the test', reason: 'to go back from the last step' });
        },
      }),
    judge: (expect, { sample }) =>
      judge(expect, sample, completes ? (nodes ?? sample.cluster.nodes.map((n) => n.id)) : []),
  });
}

function runChange(nodes: readonly string[] | undefined, steps: ScenarioSteps) {
  let disk = '';
  return runOn(
    {
      async make(where) {
        const sample = await createSampleCluster({ ...where, checksums: false, artifacts: [] });
        disk = await newDisk(sample);
        return sample;
      },
      start: (client, cluster) =>
        client.startStorageChange({
          cluster,
          storageChange: StorageChangeSpec.parse({
            name: 's',
            cluster: cluster.name,
            nodes,
            feedFor: '500ms',
            soak: '500ms',
            onFailure: 'rollback',
            to: { directory: join(disk, '{node}'), checksums: true },
            probe: { writers: 2, interval: '100ms' },
            timeouts: { switchover: '3m' },
          }),
        }),
    },
    steps,
  );
}

async function judge(expect: Expect, sample: SampleCluster, moved: readonly string[]): Promise<void> {
  const disk = join(sample.directory, 'disk');
  const facts = await inspectNodes(sample);
  expect(
    'primaries',
    facts.flatMap((f) => (f.primary ? [f.id] : [])),
    ['pg-1'],
  );
  expect('on the new disk', (await readdir(disk)).sort(), moved);
  await sample.stop();
  for (const { id, ours, idleSlots } of facts) {
    const data = dataOf(sample, id);
    expect(`left on ${id}`, [...ours, ...idleSlots, ...(await findStorageLeftovers(sample, id))], []);
    expect(`data of ${id}`, await realpath(data), moved.includes(id) ? join(disk, id) : data);
    const pages = await checkPages(sample, id).catch(
      (error: unknown) => /not enabled/.exec(messageOf(error))?.[0] ?? messageOf(error),
    );
    expect(`pages of ${id}`, pages, moved.includes(id) ? 'Bad checksums: 0' : 'not enabled');
  }
}
