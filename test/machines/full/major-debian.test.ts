import { expect, it } from 'vitest';
import { retryUntilWorkerReady } from '../../../lab/demo/stage.js';
import { machineAddress, onMachine } from '../../../lab/machines/machine.js';
import { createDebianPair, tablespace } from '../../../lab/machines/major-pair.js';
import { runSql } from '../../../lab/machines/majors.js';
import { shop } from '../../../lab/postgres/shop.js';
import { startShoppers } from '../../../lab/postgres/shoppers.js';
import { approve, waitForApproval, expectAccepted, migrationInput, upgradeMajor } from '../major.js';
import { runLog } from '../upgrade.js';

const content = `${shop(1000)} ALTER TABLE shop.orders SET TABLESPACE archive;`;
const etc = (major: number): string => `/etc/postgresql/${major}/main`;
const ownFile = (major: number): string => `${etc(major)}/conf.d/team.conf`;

it("R-MIG-1, R-MIG-2: upgrades 14 to 18 with Debian's layout and a tablespace, including a failback", async () => {
  const nodes = [1, 5].map((machine) => ({ host: machineAddress(machine), database: 'app' }));
  let customers: ReturnType<typeof startShoppers> | undefined;
  try {
    await upgradeMajor((where) => createDebianPair({ ...where, content }), {
      first: async (client, sample) => {
        // PostgreSQL 18 no longer has `trace_recovery_messages`.
        await runSql(1, 'app', 'ALTER SYSTEM SET trace_recovery_messages = notice');
        await runSql(1, 'app', "ALTER SYSTEM SET lock_timeout = '1min'");
        await onMachine(
          1,
          `printf '%s\\n' statement_timeout=90s deadlock_timeout=3s app.tenant=north >${ownFile(14)}; systemctl reload postgresql@14-main`,
        );
        await onMachine(6, `echo 'host app shop all trust' >>${etc(18)}/pg_hba.conf`);
        const { refusals } = await retryUntilWorkerReady(() => client.planMigration(migrationInput(sample)));
        expect(refusals.map(({ code, message }) => `${code} ${message}`)).toEqual([
          expect.stringMatching(
            /^PG_SETTINGS_DIFFER .* n5 .*n1: app.tenant \(.*\), deadlock_timeout '1s' instead of '3s', statement_timeout '0' instead of '90s'$/,
          ),
          expect.stringMatching(/^PG_HOST_RULES .* n6 .* only the target has "host app shop all trust"$/),
          expect.stringMatching(/^PG_SETTINGS_DIFFER .* n6 /),
        ]);
        await onMachine(6, `sed -i '$d' ${etc(18)}/pg_hba.conf`);
        for (const machine of [5, 6])
          await onMachine(
            machine,
            `printf '%s\\n' statement_timeout=90000 deadlock_timeout=3000 app.tenant=north >${ownFile(18)}`,
          );
      },
      during: async (context) => {
        customers = startShoppers(nodes, { count: 4, pauseMs: 100 });
        await approve(context, 'cutover');
        await waitForApproval(context, 'accept');
        await context.handle.rollback({ by: 'the test', reason: 'to go back once' });
        await approve(context, 'cutover/2', 'accept');
      },
      after: async ({ sample }, { state }) => {
        await expectAccepted(sample.destination, state);
        expect(runLog(state)).toMatch(/settings on n5 .*: trace_recovery_messages/);
        expect(await customers?.finish()).toEqual([]);
        expect(customers?.confirmed()).toBeGreaterThan(0);
        for (const machine of [5, 6]) {
          expect(await onMachine(machine, `ls ${tablespace}`)).toMatch(/^PG_18_\d+$/);
          expect(await runSql(machine, 'app', "SELECT pg_relation_filepath('shop.orders')")).toMatch(
            /^pg_tblspc/,
          );
          expect(await runSql(machine, 'app', 'SHOW config_file')).toBe(
            '/etc/postgresql/18/main/postgresql.conf',
          );
          expect(await onMachine(machine, 'pg_lsclusters -h')).toMatch(/^18 +main +5432 +online/);
        }
      },
    });
  } finally {
    await customers?.leave();
  }
});
