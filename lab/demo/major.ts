import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { RollgateError, waitsFor } from '../../core/index.js';
import { Size, StorageMigrationSpec } from '../../core/spec.js';
import { onMachine, realDisk } from '../machines/machine.js';
import { runSql } from '../machines/majors.js';
import { machineOf } from '../machines/postgres-cluster.js';
import { describeAccount, few, sendClients } from '../patroni/clients.js';
import { createPatroniPair } from '../patroni/major-pair.js';
import { pooler } from '../patroni/routers.js';
import { shop } from '../postgres/shop.js';
import { sendShoppers } from '../postgres/shoppers.js';
import { cutBackOnce } from './cut-back.js';
import { printPromises, say } from './print.js';
import type { DemoStage } from './stage.js';

const GiB = 2 ** 30;

/** Each of six nodes has all the data, and up to `max_wal_size` of log. */
async function bytesThatFit(size: string): Promise<number> {
  const { bavail, bsize } = await statfs(realDisk());
  const most = (bavail * bsize) / 2 / 6 - GiB;
  const bytes = Size.safeParse(size).data;
  if (bytes !== undefined && bytes <= most) return bytes;
  throw new RollgateError(
    'SPEC_INVALID',
    bytes === undefined
      ? `invalid --size "${size}": expected a size such as 500MiB or 2GiB`
      : `six nodes with ${size} of data each would use more than half of the free disk space in ${realDisk()}`,
    `Use --size ${Math.max(0, Math.floor(most / 2 ** 20))}MiB or less.`,
  );
}

/** Most of its bytes are letters, four to a page: orders would take ten times as long to write. */
const shopOf = (bytes: number): string => `${shop(Math.round(bytes / 10_000))}
  CREATE TABLE shop.letter (id bigint PRIMARY KEY, body text NOT NULL);
  ALTER TABLE shop.letter OWNER TO shop_owner;
  INSERT INTO shop.letter SELECT i, repeat(md5(i::text), 60) FROM generate_series(1, ${Math.round(bytes / 2110)}) i;
  ANALYZE shop.letter;`;

/**
 * PostgreSQL 14 under Patroni becomes 18 on new machines, of which rollgate makes the cluster; the writes move, come back, move again,
 * and the new cluster is accepted. The application, behind PgBouncer and HAProxy, notices waits.
 */
export async function playMajor(stage: DemoStage, { size }: { readonly size: string }): Promise<boolean> {
  const { client, work } = stage;
  const content = shopOf(await bytesThatFit(size));
  say(
    `Source cluster: PostgreSQL 14 with Patroni on three Debian hosts, behind HAProxy and PgBouncer, with ${size} of sample data`,
  );
  const sample = await createPatroniPair({
    directory: join(work, 'cluster'),
    name: 'orders',
    newNodes: 3,
    content,
  });
  stage.later(() => sample.destroy());
  const { cluster, destination } = sample;
  for (const { name, role, state } of await sample.members()) console.log(`  ${name}  ${role}, ${state}`);
  console.log(`  Database size: ${await runSql(1, 'app', "SELECT pg_size_pretty(pg_database_size('app'))")}`);
  say(
    'Target cluster: three empty hosts with PostgreSQL 14 and 18 installed, and Patroni stopped and configured with a new scope',
  );
  for (const { id, address } of destination.nodes) console.log(`  ${id}  ${address}`);
  say(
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
  say(
    'Upgrading while four writers, four readers and four simulated shop customers connect through PgBouncer',
  );
  const clients = await sendClients(few);
  stage.later(() => clients.leave());
  const customers = sendShoppers([{ ...pooler, database: 'app' }], { count: 4, pauseMs: 100 });
  stage.later(() => customers.leave());
  const handle = await client.startMigration({ ...input, expectPlan: plan.hash });
  const goBack = cutBackOnce(5000);
  const instead: typeof goBack = async (...input) => {
    // As the plan has asked.
    if (waitsFor(input[1])?.step === 'cutover') {
      console.log('  → Enabling Patroni at boot on the target hosts: systemctl enable patroni');
      await Promise.all(
        destination.nodes.map(({ id }) => onMachine(machineOf(id), 'systemctl enable -q patroni')),
      );
    }
    return goBack(...input);
  };
  const good = await stage.follow(handle, { expected: 'completed', kills: 0, instead });

  const [account, lost] = [await clients.finish(), await customers.finish()];
  const errors = [...Object.keys(account.errors), ...customers.errors()];
  for (const error of new Set(errors)) console.log(`  ${error}`);
  const served = printPromises([
    [
      Object.keys(account.errors).length + account.lost === 0,
      `Application clients: ${describeAccount(account)}`,
    ],
    [
      customers.errors().length + lost.length === 0 && customers.confirmed() > 0,
      `Shop purchases and invoices: ${customers.confirmed()} acknowledged, ${lost.length} lost, ${customers.errors().length} failed`,
    ],
  ]);
  return good && served;
}
