import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { RollgateError, awaitedApproval } from '../../core/index.js';
import { Size } from '../../core/spec.js';
import { StorageMigrationSpec } from '../../core/kinds/major-upgrade/spec.js';
import { onMachine, realDisk } from '../machines/machine.js';
import { runSql } from '../machines/majors.js';
import { machineOf } from '../machines/postgres-cluster.js';
import { describeClientReport, lightLoad, startClients } from '../patroni/clients.js';
import { createPatroniPair } from '../patroni/major-pair.js';
import { pooler } from '../patroni/routers.js';
import { shop } from '../postgres/shop.js';
import { startShoppers } from '../postgres/shoppers.js';
import { rollBackOnce } from './roll-back.js';
import { printChecks, printHeading } from './print.js';
import type { DemoStage } from './stage.js';

const GiB = 2 ** 30;

/** Parses `--size` and checks that six copies, each with 1 GiB of WAL, fit in half of the free disk space. */
async function parseDataSize(size: string): Promise<number> {
  const { bavail, bsize } = await statfs(realDisk());
  const maxBytes = (bavail * bsize) / 2 / 6 - GiB;
  const bytes = Size.safeParse(size).data;
  if (bytes !== undefined && bytes <= maxBytes) return bytes;
  throw new RollgateError(
    'SPEC_INVALID',
    bytes === undefined
      ? `invalid --size "${size}": expected a size such as 500MiB or 2GiB`
      : `six nodes with ${size} of data each would use more than half of the free disk space in ${realDisk()}`,
    `Use --size ${Math.max(0, Math.floor(maxBytes / 2 ** 20))}MiB or less.`,
  );
}

/**
 * Returns SQL for about `bytes` of data. Most of it is in wide rows, which load ten times faster than orders.
 */
const sampleDataSql = (bytes: number): string => `${shop(Math.round(bytes / 10_000))}
  CREATE TABLE shop.letter (id bigint PRIMARY KEY, body text NOT NULL);
  ALTER TABLE shop.letter OWNER TO shop_owner;
  INSERT INTO shop.letter SELECT i, repeat(md5(i::text), 60) FROM generate_series(1, ${Math.round(bytes / 2110)}) i;
  ANALYZE shop.letter;`;

/**
 * Demonstrates a major upgrade from PostgreSQL 14 to 18 under Patroni. rollgate creates the target cluster on
 * empty hosts, cuts over, rolls back, cuts over again and finalizes. Clients behind PgBouncer and HAProxy see
 * pauses but no errors.
 */
export async function playMajor(stage: DemoStage, { size }: { readonly size: string }): Promise<boolean> {
  const { client, work } = stage;
  const content = sampleDataSql(await parseDataSize(size));
  printHeading(
    `Source cluster: PostgreSQL 14 with Patroni on three Debian hosts, behind HAProxy and PgBouncer, with ${size} of sample data`,
  );
  const sample = await createPatroniPair({
    directory: join(work, 'cluster'),
    name: 'orders',
    newNodes: 3,
    content,
  });
  stage.onCleanup(() => sample.destroy());
  const { cluster, destination } = sample;
  for (const { name, role, state } of await sample.members()) console.log(`  ${name}  ${role}, ${state}`);
  console.log(`  Database size: ${await runSql(1, 'app', "SELECT pg_size_pretty(pg_database_size('app'))")}`);
  printHeading(
    'Target cluster: three empty hosts with PostgreSQL 14 and 18 installed, and Patroni stopped and configured with a new scope',
  );
  for (const { id, address } of destination.nodes) console.log(`  ${id}  ${address}`);
  printHeading(
    'HAProxy has one port per cluster, and reads go to the primary until finalization. Both cluster files contain:',
  );
  console.log(stringify({ routing: cluster.routing }).trimEnd().replace(/^/gm, '  '));
  stage.plan([]);

  const migration = StorageMigrationSpec.parse({
    name: 'orders-to-18',
    source: cluster.name,
    destination: destination.name,
    copy: { from: 'standby' },
    observe: { for: '5s' },
    probe: { writers: 2, interval: '20ms' },
  });
  const input = { cluster, destination, migration };
  const plan = await stage.show(() => client.planMigration(input));
  printHeading(
    'Upgrading while four writers, four readers and four simulated shop customers connect through PgBouncer',
  );
  const clients = await startClients(lightLoad);
  stage.onCleanup(() => clients.leave());
  const customers = startShoppers([{ ...pooler, database: 'app' }], { count: 4, pauseMs: 100 });
  stage.onCleanup(() => customers.leave());
  const handle = await client.startMigration({ ...input, expectPlan: plan.hash });
  const rollBack = rollBackOnce(5000);
  const onApproval: typeof rollBack = async (...input) => {
    // The plan asks the operator to do this before the cutover.
    if (awaitedApproval(input[1])?.step === 'cutover') {
      console.log('  → Enabling Patroni at boot on the target hosts: systemctl enable patroni');
      await Promise.all(
        destination.nodes.map(({ id }) => onMachine(machineOf(id), 'systemctl enable -q patroni')),
      );
    }
    return rollBack(...input);
  };
  const passed = await stage.follow(handle, { expected: 'completed', kills: 0, onApproval });

  const [report, lost] = [await clients.finish(), await customers.finish()];
  const errors = [...Object.keys(report.errors), ...customers.errors()];
  for (const error of new Set(errors)) console.log(`  ${error}`);
  const served = printChecks([
    [
      Object.keys(report.errors).length + report.lost === 0,
      `Application clients: ${describeClientReport(report)}`,
    ],
    [
      customers.errors().length + lost.length === 0 && customers.confirmed() > 0,
      `Shop purchases and invoices: ${customers.confirmed()} acknowledged, ${lost.length} lost, ${customers.errors().length} failed`,
    ],
  ]);
  return passed && served;
}
