import { it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { summarize } from '../../../activities/report/summarize.js';
import { approve, waitForApproval, waitForState } from '../../machines/major.js';
import { createRepository, sqlOn, withBackup } from '../../support/postgres/pgbackrest.js';
import { startLedger } from '../../support/postgres/restore-points.js';

it.each(['rows', 'standby'] as const)(
  'backs up a target from %s whose database postgres is fenced',
  async (from) => {
    const repository = await createRepository();
    const { settings } = repository;
    let oldBackup = '';
    await runMigrationScenario({
      rows: 50,
      sample: { from, settings },
      migration: { cutover: { maxWritePause: '10s' }, observe: { for: '0ms', acceptance: true } },
      async before({ cluster, pair }) {
        oldBackup = await repository.startBackups(pair.source);
        await repository.admit(pair.destination);
        if (from === 'rows') await repository.archiveTo(pair.destination, pair.destination.cluster.name);
        return withBackup(cluster);
      },
      async during(context) {
        const { source, destination } = context.sample.pair;
        const clients = [source.connection('pg-1'), destination.connection('new-1')];
        const ledger = startLedger(
          clients.map((client) => ({ ...client, options: '', application_name: 'ledger' })),
        );
        await waitForApproval(context, 'cutover');
        const before = await ledger.mark('before_cutover', sqlOn(source));
        await approve(context, 'cutover');
        await waitForApproval(context, 'accept');
        const after = await ledger.mark('after_cutover', sqlOn(destination));
        await approve(context, 'accept');
        const state = await waitForState(context, 'the end', (s) => outcomeOf(s) === 'completed');
        await repository.expectRestorable(before, 'old', '17.10', oldBackup);
        await repository.expectRestorable(
          after,
          destination.cluster.name,
          '18.4',
          summarize(state).backupCoverage?.first?.label,
        );
      },
    });
  },
);
