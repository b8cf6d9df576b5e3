import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@temporalio/client';
import type { RollgateClient, RunHandle } from '../../../client/index.js';
import { awaitedApproval, type ClusterSpec } from '../../../core/index.js';
import { InPlaceUpgradeSpec } from '../../../core/kinds/in-place-upgrade/spec.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { type SampleCluster, until } from '../../postgres/sample-cluster.js';
import { inspectNodes } from '../leftovers.js';
import { runOn, type ScenarioContext, type ScenarioSteps } from '../run.js';
import { type CrashExpectation, crashScenario, type CrashScenario } from './scenario.js';
import { dataOf, newDisk } from '../../postgres/storage.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';

/** Returns the crash scenarios (see `scenario.ts`) for an in-place upgrade of three nodes from PostgreSQL 14 to 18. */
export const postgresInPlaceCrashes = (): Record<string, CrashScenario> => ({
  'in-place': scenario({
    title: 'an in-place upgrade from PostgreSQL 14 to 18',
    activities: [
      'installInPlace',
      'tryInPlace',
      'prepareInPlace',
      'cutOverInPlace',
      'restoreRedundancy',
      'refreshInPlace',
      'finalizeInPlace',
    ],
    outcome: 'completed',
  }),
  'in-place-backup': scenario({
    title: 'an in-place upgrade that takes a backup of the new version',
    activities: ['handOverBackups', 'ensureBackup'],
    outcome: 'completed',
  }),
  'in-place-back': scenario(
    {
      title: 'an in-place upgrade that is rolled back during the outage',
      activities: ['reconcileInPlace', 'discardInPlace'],
      outcome: 'rolled-back',
    },
    async (context) => {
      await awaitOutage(context);
      await context.handle.rollback({ by: 'the test' });
    },
  ),
  'in-place-terminated': scenario(
    {
      title: 'an in-place upgrade that is terminated during the outage, and rolled back by the next run',
      activities: ['reconcileInPlace'],
      outcome: 'rolled-back',
      // The second run starts no probe.
      proven: false,
    },
    async (context) => {
      const { connection, namespace } = await connectTemporal();
      try {
        await awaitOutage(context);
        await new Client({ connection, namespace }).workflow.getHandle(context.handle.workflowId).terminate();
      } finally {
        await connection.close();
      }
      await context.startAgain();
    },
  ),
  'in-place-resumed': scenario(
    {
      title: 'an in-place upgrade that is aborted after the cutover, and finalized by the next run',
      activities: ['reconcileInPlace'],
      outcome: 'completed',
    },
    async (context) => {
      await context.until('finalization needs approval', (s) => awaitedApproval(s) !== undefined);
      await context.handle.abort({ by: 'the test' });
      await context.handle.result();
      await context.startAgain();
      await finalize(context);
    },
  ),
});

async function awaitOutage(context: ScenarioContext): Promise<void> {
  await context.until('the cutover starts', (s) => s.step === 'cutover');
  const pidFiles = context.cluster.nodes.map(({ id }) => join(dataOf(context.sample, id), 'postmaster.pid'));
  await until('all nodes have stopped', () => Promise.resolve(!pidFiles.some((file) => existsSync(file))));
}

const finalize: NonNullable<ScenarioSteps['during']> = async (context) => {
  const { plan } = await context.until(
    'finalization needs approval',
    (s) => awaitedApproval(s) !== undefined,
  );
  await context.handle.approve({ by: 'the test', planHash: plan?.hash });
};

/** Plans and starts an upgrade to 18 whose cutover needs no approval. `fields` overrides the defaults. */
export async function startInPlace(
  client: RollgateClient,
  cluster: ClusterSpec,
  fields?: object,
): Promise<RunHandle> {
  const inPlace = InPlaceUpgradeSpec.parse({
    name: 'u',
    method: 'pg-upgrade',
    cluster: cluster.name,
    to: '18',
    cutover: { approval: false, maxWritePause: '10m' },
    probe: { writers: 2, interval: '100ms' },
    ...fields,
  });
  await until('a worker is polling', async () => (await client.workers()).length > 0);
  const { hash } = await client.planInPlaceUpgrade({ cluster, inPlace });
  return client.startInPlaceUpgrade({ cluster, inPlace, expectPlan: hash });
}

const backupList = ({ directory }: SampleCluster): string => join(directory, 'disk', 'backups');

/** The commands only record each backup, so that a repeated one is detected. */
function withBackupCommands(sample: SampleCluster): SampleCluster {
  const sh = (script: string) => ['sh', '-c', script, backupList(sample)];
  const backup = {
    tool: 'commands',
    latest: sh('tail -n 1 "$0" || date -d yesterday +%s'),
    take: sh('sleep 5; date +%s >>"$0"'),
  };
  return { ...sample, cluster: { ...sample.cluster, settings: { ...sample.cluster.settings, backup } } };
}

const scenario = (end: CrashExpectation & { readonly proven?: false }, during = finalize): CrashScenario =>
  crashScenario<SampleCluster>(end, {
    proven: end.proven,
    run: (steps) =>
      runOn(
        {
          async make(where) {
            const sample = await createSampleCluster({ ...where, version: '14.23', artifacts: ['18.4'] });
            // This also lets the server's user create directories next to its data directory.
            await newDisk(sample);
            return end.activities.includes('ensureBackup') ? withBackupCommands(sample) : sample;
          },
          start: startInPlace,
        },
        { ...steps, during, inventory: true },
      ),
    async judge(expect, { sample }) {
      const nodes = await inspectNodes(sample);
      if (end.activities.includes('ensureBackup'))
        expect('backups', readFileSync(backupList(sample), 'utf8').trim().split('\n').length, 1);
      expect('primaries', nodes.filter((n) => n.primary).length, 1);
      for (const { id, version, ours, idleSlots, synchronousStandbyNames } of nodes) {
        expect(`version of ${id}`, version, end.outcome === 'completed' ? '18.4' : '14.23');
        expect(`left on ${id}`, [...ours, ...idleSlots], []);
        expect(`synchronous standbys of ${id}`, synchronousStandbyNames.match(/pg.\d/g)?.length, 3);
      }
    },
  });
