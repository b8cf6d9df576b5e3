import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../../adapters/hosts/local/run-as.js';
import { poll } from '../../../adapters/util/poll.js';
import { nodeSpec } from '../../../core/index.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { dataOf, newDisk } from '../../postgres/storage.js';
import { startInPlace } from '../../scenario/crash/postgres-in-place.js';
import { type BenchStage, populateSource } from '../migration/stage.js';
import { type LostWork, startLoad } from './lost-work.js';
import { compareLostWork, measureUnder, type Method } from './rounds.js';

const [from, to] = ['14.23', '17.10'] as const;

/** As in most applications, few tables are busy. The status and country are skewed, which only statistics reveal. */
const schema = [
  `DO $$ BEGIN FOR n IN 1..100 LOOP
     EXECUTE format('CREATE TABLE history_%s AS SELECT i AS id, md5(i::text) AS note FROM generate_series(1, 10000) i', n);
   END LOOP; END $$`,
  `CREATE TABLE customers (id int PRIMARY KEY, country int, name text);
   INSERT INTO customers SELECT i, CASE WHEN i % 10 = 0 THEN i % 7 ELSE 1 END, md5(i::text) FROM generate_series(1, 50000) i;
   CREATE TABLE products (id int PRIMARY KEY, is_active boolean, name text);
   INSERT INTO products SELECT i, i % 20 > 0, md5(i::text) FROM generate_series(1, 5000) i;
   CREATE TABLE orders (id int PRIMARY KEY, customer int, status text);
   INSERT INTO orders SELECT i, 1 + i % 50000, CASE WHEN i % 50 = 0 THEN 'open' ELSE 'shipped' END FROM generate_series(1, 300000) i;
   CREATE TABLE items (id int PRIMARY KEY, order_id int, product int, amount int);
   INSERT INTO items SELECT i, 1 + i % 300000, 1 + i % 5000, i % 9 FROM generate_series(1, 900000) i;
   CREATE INDEX ON customers (country); CREATE INDEX ON orders (customer); CREATE INDEX ON orders (status);
   CREATE INDEX ON items (order_id); CREATE INDEX ON items (product)`,
];

function nextStatement(): string {
  const first = randomInt(1, 49_990);
  return `SELECT c.name, p.name, sum(amount) FROM customers c JOIN orders o ON o.customer = c.id
    JOIN items ON order_id = o.id JOIN products p ON p.id = product
    WHERE c.id BETWEEN ${first} AND ${first + 9} AND country = 1 AND status = 'shipped' AND is_active GROUP BY 1, 2`;
}

/** Measures the lost work in an in-place upgrade of one node to version 17, in turns with a script. */
export const benchStatistics = (signal: AbortSignal): Promise<void> =>
  compareLostWork(signal, { script: withScript, rollgate: withRollgate }, measure);

async function measure(stage: BenchStage, name: string, upgrade: Method): Promise<LostWork> {
  const sample = await createSampleCluster({
    name,
    directory: join(stage.work, name),
    nodes: 1,
    version: from,
    artifacts: [to],
    synchronous: null,
  });
  try {
    await populateSource(sample.connection('pg-1'), schema, stage.signal);
    const load = startLoad(() => Promise.resolve(sample.connection('pg-1')), 8, nextStatement, stage.signal);
    return await measureUnder(load, (recovery) => upgrade(stage, sample, recovery));
  } finally {
    await sample.destroy();
  }
}

const withRollgate: Method = async (stage, sample, recovery) => {
  await newDisk(sample);
  const fields = { to: '17', transferMode: 'link', accept: ['no-rollback'], approveFinalize: true };
  const handle = await startInPlace(stage.client, sample.cluster, fields);
  stage.trackRun(handle.runId);
  // The script does not delete the old data either.
  await recovery;
  const { plan } = await poll(
    () => handle.status(),
    (s) => s.status.kind !== 'running',
    { pollMs: 500 },
    stage,
  );
  await handle.approve({ by: 'the bench', planHash: plan?.hash });
  const { status } = await handle.result();
  if (status.kind !== 'ended' || status.outcome !== 'completed')
    throw new Error(`the upgrade failed: ${JSON.stringify(status)}`);
};

/** Like rollgate, the script runs `initdb` and a checkpoint before the outage. */
const upgradeScript = `
  "$new/initdb" -D new --data-checksums --locale C --encoding UTF8 -U "$PGUSER"
  "$old/psql" -h "$host" -p "$port" -Xc CHECKPOINT
  "$old/pg_ctl" -D "$data" stop
  "$new/pg_upgrade" -b "$old" -B "$new" -d "$data" -D new -s /tmp --link --jobs "$(nproc)" -o "-c hba_file=$PWD/new/pg_hba.conf"
  cp "$data"/*.conf new
  "$new/pg_ctl" -D new -l log start
  "$new/vacuumdb" -h "$host" -p "$port" --all --analyze-in-stages`;

const withScript: Method = async (_, sample, recovery) => {
  const { host, port, user, password } = sample.connection('pg-1');
  const bin = (version: string): string => `${sample.cluster.artifacts[version]?.path ?? ''}/bin`;
  const options = {
    ...(await resolveOwner(layoutOf(nodeSpec(sample.cluster, 'pg-1')))),
    cwd: await newDisk(sample),
    env: {
      PATH: process.env['PATH'],
      PGDATABASE: 'postgres',
      PGUSER: user,
      PGPASSWORD: password,
      host,
      port: String(port),
      old: bin(from),
      new: bin(to),
      data: dataOf(sample, 'pg-1'),
    },
  };
  const run = (script: string) => promisify(execFile)('sh', ['-ec', script], options);
  try {
    await run(upgradeScript);
    await recovery;
  } finally {
    await run('[ ! -e new/postmaster.pid ] || "$new/pg_ctl" -D new stop -m immediate');
  }
};
