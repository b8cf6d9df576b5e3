import { readFile, writeFile } from 'node:fs/promises';
import { Client } from '@temporalio/client';
import { expect, it } from 'vitest';
import { type RunState, awaitedApproval, workflowTypes } from '../../../core/index.js';
import { runScenario, sampleUpgrade } from '../../../lab/scenario/run.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { queryStatus } from '../../../adapters/temporal/executions.js';

const upgrade = { approvals: { before: ['replace/pg-2', 'replace/pg-3'] } };
const refusalsOf = (state: RunState) => [...new Set(state.plan?.refusals.map((r) => r.code))];

it('R-SAGA-2: a lock is taken over only from a run that has ended, whatever the workflow IDs', async () => {
  const { connection, namespace } = await connectTemporal();
  const { workflow } = new Client({ connection, namespace });
  await runScenario({
    upgrade,
    async during(context) {
      const { cluster, client } = context;
      const files = cluster.nodes.map((node) => layoutOf(node).holder);
      const input = { cluster, upgrade: sampleUpgrade(cluster, upgrade) };
      const workflowId = `deploy-${cluster.name}`;
      // The default memo bypasses the launcher, so that the run keeps its workflow ID, as in earlier releases.
      const startOther = (memo: Record<string, string> = { reportsToLauncher: 'state' }) =>
        workflow.start(workflowTypes.rollingUpgrade, {
          workflowId,
          taskQueue: `scenario-${cluster.name}`,
          args: [input],
          memo,
        });
      await context.until('the first run waits', (s) => awaitedApproval(s) !== undefined);
      expect((await client.plan(cluster, input.upgrade)).refusals).toEqual([]);

      const launcher = await startOther({});
      await expect(launcher.result()).rejects.toMatchObject({ cause: { type: 'RUN_ALREADY_RUNNING' } });

      const rejected = await startOther();
      await expect(rejected.result()).rejects.toThrow();
      expect(refusalsOf(await queryStatus<RunState>(rejected))).toEqual(['DATA_HELD']);

      await workflow.getHandle(`rollgate/${cluster.name}`).terminate();
      const other = await startOther();
      await expect
        .poll(async () => awaitedApproval(await queryStatus<RunState>(other)), { timeout: 120_000 })
        .toBeDefined();

      // Release 0.1.0 did not record the workflow ID.
      for (const file of files) {
        const lock = JSON.parse(await readFile(file, 'utf8')) as object;
        expect(lock).toMatchObject({ workflowId });
        await writeFile(file, JSON.stringify({ ...lock, workflowId: undefined }));
      }
      await context.startAgain();
      const { plan } = await context.handle.result();
      expect(plan?.refusals[0]?.code).toBe('DATA_HELD');
      expect(plan?.refusals[0]?.message).toContain(workflowId);

      await other.signal('abort');
      await expect(other.result()).rejects.toThrow();
    },
  }).finally(() => connection.close());
});
