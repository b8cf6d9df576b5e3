import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { startInPlace } from '../../../lab/scenario/crash/postgres-in-place.js';
import { runOn } from '../../../lab/scenario/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { approve, waitForApproval, waitForState } from '../../machines/major.js';
import { createRepository, sqlOn, withBackup } from '../../support/postgres/pgbackrest.js';
import { startLedger } from '../../support/postgres/restore-points.js';

it('pgBackRest restores to points before and after an in-place upgrade', async () => {
  const repository = await createRepository();
  const { settings } = repository;
  let oldBackup = '';
  await runOn(
    {
      make: (where) =>
        createSampleCluster({
          ...where,
          nodes: 1,
          synchronous: null,
          version: '14.23',
          artifacts: ['18.4'],
          settings,
        }),
      start: (client, cluster) =>
        startInPlace(client, cluster, { transferMode: 'copy', cutover: { maxWritePause: '10m' } }),
    },
    {
      inventory: true,
      async before(sample) {
        oldBackup = await repository.startBackups(sample);
        return withBackup(sample.cluster);
      },
      async during(context) {
        const { sample } = context;
        const ledger = startLedger([sample.connection('pg-1')]);
        await waitForApproval(context, 'cutover');
        const before = await ledger.mark('before_cutover', sqlOn(sample));
        await approve(context, 'cutover');
        await waitForApproval(context, 'accept');
        const after = await ledger.mark('after_backup', sqlOn(sample));
        await approve(context, 'accept');
        const state = await waitForState(context, 'the end', (s) => outcomeOf(s) === 'completed');

        const { first, uncovered } = summarize(state).backupCoverage ?? {};
        expect(uncovered).toEqual({ from: expect.any(String) as unknown, until: first?.finishedAt });
        expect(JSON.stringify(state.followUps ?? [])).not.toContain('base backup');
        expect((await repository.run('old', 'info')).match(/full backup/g)).toHaveLength(2);
        await repository.expectRestorable(before, 'old', '14.23', oldBackup);
        await repository.expectRestorable(after, 'old', '18.4', first?.label);
      },
    },
  );
});
