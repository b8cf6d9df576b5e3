import { expect, it } from 'vitest';
import { machineAddress, onMachine } from '../../../lab/machines/machine.js';
import { createDebianPair, tablespace } from '../../../lab/machines/major-pair.js';
import { runSql } from '../../../lab/machines/majors.js';
import { shop } from '../../../lab/postgres/shop.js';
import { sendShoppers } from '../../../lab/postgres/shoppers.js';
import { approve, asked, expectAccepted, upgradeMajor } from '../major.js';

const content = `${shop(1000)} ALTER TABLE shop.orders SET TABLESPACE archive;`;

it('R-MIG-1, R-MIG-2: with the layout of Debian and a tablespace, 14 becomes 18, 14 again, and 18 for good', async () => {
  const nodes = [1, 5].map((machine) => ({ host: machineAddress(machine), database: 'app' }));
  let customers: ReturnType<typeof sendShoppers> | undefined;
  try {
    await upgradeMajor((where) => createDebianPair({ ...where, content }), {
      during: async (context) => {
        customers = sendShoppers(nodes, { count: 4, pauseMs: 100 });
        await approve(context, 'cutover');
        await asked(context, 'accept');
        await context.handle.rollback({ by: 'the test', reason: 'to go back once' });
        await approve(context, 'cutover/2', 'accept');
      },
      after: async ({ sample }, { state }) => {
        await expectAccepted(sample.destination, state);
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
