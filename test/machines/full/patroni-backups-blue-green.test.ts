import { afterEach, expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { machineName, onMachine, resetMachines, sshConfig } from '../../../lab/machines/machine.js';
import { runSql } from '../../../lab/machines/majors.js';
import { createPatroniPair, type PatroniPair } from '../../../lab/patroni/major-pair.js';
import { pooler } from '../../../lab/patroni/routers.js';
import { shop } from '../../../lab/postgres/shop.js';
import { runOn } from '../../../lab/scenario/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { startLedger } from '../../support/postgres/restore-points.js';
import { onHosts } from '../before-init.js';
import { approve, migrationInput, waitForApproval, waitForState } from '../major.js';
import {
  archiving,
  expectRestorable,
  grantAccess,
  installPgBackRest,
  onRepository,
  repositoryMachine,
  startBackups,
} from '../pgbackrest.js';

afterEach(resetMachines);

const configFile = '/etc/pgbackrest/pgbackrest.conf';

/** No host is configured for the target's stanza. Only a row copy, whose target is already running, names one. */
async function prepareTarget(from: 'rows' | 'standby'): Promise<void> {
  const text = await onMachine(1, `cat ${configFile}`);
  await onMachine(5, `echo '${text}' | install -m 640 -o postgres /dev/stdin ${configFile}`);
  if (from === 'standby') return;
  const lines = Object.entries(archiving('new')).map(([name, value]) => `\\n        ${name}: "${value}"`);
  await onHosts(`sed -i 's/wal_level: logical/&${lines.join('')}/' /etc/patroni/config.yml`, [5]);
  await onMachine(5, 'systemctl start patroni');
  await expect
    .poll(() => runSql(5, 'postgres', "SELECT 'rewind'::regrole"), { interval: 1000 })
    .toBe('rewind');
  await runSql(5, 'postgres', 'CREATE DATABASE app');
}

it.each([
  { from: 'standby', outcome: 'completed' },
  { from: 'rows', outcome: 'rolled-back' },
] as const)(
  'pgBackRest restores to points around the cutover and failback of a copy from $from that ends as $outcome',
  async ({ from, outcome }) => {
    const source = { machine: 2, stanza: 'old', major: 14, label: '' };
    let pair: PatroniPair;
    await runOn(
      {
        make: async (where) =>
          (pair = await createPatroniPair({ ...where, newNodes: 1, content: shop(100) })),
        start(client, cluster) {
          const { migration, destination } = migrationInput(pair);
          return client.startMigration({
            cluster,
            destination,
            migration: { ...migration, copy: { ...migration.copy, from } },
          });
        },
      },
      {
        async before(sample) {
          await installPgBackRest([1, 2, 3, 5]);
          source.label = await startBackups(sample);
          await prepareTarget(from);
          const machine = {
            kind: 'ssh',
            destination: `rollgate@${machineName(repositoryMachine)}`,
            config: sshConfig(),
          };
          const backup = {
            tool: 'pgbackrest',
            repositoryHost: { machine, user: 'pgbackrest', rootFiles: ['/etc/pgbackrest/conf.d/old.conf'] },
          };
          const cluster = { ...sample.cluster, settings: { ...sample.cluster.settings, backup } };
          await grantAccess(cluster);
          return cluster;
        },
        async during(context) {
          const ledger = startLedger([{ ...pooler, database: 'app' }]);
          const mark = (name: string, machine: number) =>
            ledger.mark(name, (sql) => runSql(machine, 'app', sql));
          await waitForApproval(context, 'cutover');
          const beforeCutover = await mark('before_cutover', 1);
          await approve(context, 'cutover');
          const { backupCoverage: backups } = summarize(await waitForApproval(context, 'accept'));
          expect(Object.keys(backups ?? {})).toEqual(['first']);
          const afterCutover = await mark('after_cutover', 5);
          await context.handle.rollback({ by: 'the test' });
          await waitForApproval(context, 'cutover/2');
          const afterFailback = await mark('after_failback', 1);
          if (outcome === 'completed') await approve(context, 'cutover/2', 'accept');
          else await context.handle.rollback({ by: 'the test' });
          const state = await waitForState(context, 'the end', (s) => outcomeOf(s) === outcome);
          expect(JSON.stringify([state.followUps, state.unverified])).not.toContain('previous version');

          const stanza = from === 'rows' ? 'new' : migrationInput(pair).destination.name;
          await expectRestorable(beforeCutover, source);
          await expectRestorable(afterFailback, source);
          await expectRestorable(afterCutover, {
            machine: 5,
            stanza,
            major: 18,
            label: backups?.first?.label,
          });
          await onRepository(
            `--stanza=${outcome === 'completed' ? stanza : 'old'} --type=incr --backup-standby=prefer backup`,
          );
        },
      },
    );
  },
  1_800_000,
);
