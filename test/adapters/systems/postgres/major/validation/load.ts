import { setTimeout as delay } from 'node:timers/promises';
import type { Side } from '../../../../../../core/index.js';
import type { ReplicatingPair } from './replicating-pair.js';

/* The schema and write workload for the tests that compare clusters during logical replication. */

/** The tables cover several kinds of key, no key, partitions, truncation and quoted identifiers. */
export const tables = `
  CREATE TYPE state AS ENUM ('new', 'paid');
  CREATE TABLE orders (id bigint PRIMARY KEY, note text, amount numeric, ratio float8, at timestamptz, state state);
  CREATE TABLE journal (line text, n int);
  ALTER TABLE journal REPLICA IDENTITY FULL;
  CREATE TABLE cleared (id bigint PRIMARY KEY, note text);
  CREATE SCHEMA "Odd one";
  CREATE TABLE "Odd one"."we""ird" ("Key" text NOT NULL, "select" state NOT NULL, v jsonb);
  CREATE UNIQUE INDEX weird_key ON "Odd one"."we""ird" ("Key", "select");
  ALTER TABLE "Odd one"."we""ird" REPLICA IDENTITY USING INDEX weird_key;
  CREATE TABLE event (id bigint, day int, what text, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
  CREATE TABLE event_early PARTITION OF event FOR VALUES FROM (0) TO (5);
  CREATE TABLE event_late PARTITION OF event FOR VALUES FROM (5) TO (10);
  CREATE SEQUENCE number;`;

export interface Load {
  /** Returns the number of transactions completed so far. */
  readonly done: () => number;
  stop(): Promise<void>;
}

const randomId = '(SELECT (random() * 2000)::int)';

/**
 * `$w` stands for the writer's number, which keeps writers from waiting for each other's rows. The tables
 * stay small, because the subscriber must scan a table without a key for every change.
 */
const transactions: readonly string[] = [
  `INSERT INTO orders SELECT (random() * 2000)::int, md5(i::text), i / 7.0, sqrt(i), clock_timestamp(), 'new'
     FROM generate_series(1, 2) AS i ORDER BY 1 ON CONFLICT DO NOTHING`,
  `UPDATE orders SET note = note || '.', state = 'paid' WHERE id = ${randomId}`,
  `DELETE FROM orders WHERE id = ${randomId}`,
  `INSERT INTO journal SELECT 'line ' || i % 3, i % 2 FROM generate_series(1, 4) AS i`,
  `DELETE FROM journal WHERE ctid = ANY (ARRAY(SELECT ctid FROM journal LIMIT 4 FOR UPDATE SKIP LOCKED))`,
  `UPDATE journal SET n = n + 1 WHERE ctid = (SELECT ctid FROM journal WHERE n < 9 LIMIT 1 FOR UPDATE SKIP LOCKED)`,
  `BEGIN; TRUNCATE cleared; INSERT INTO cleared SELECT nextval('number'), 'new' FROM generate_series(1, 3); COMMIT`,
  `BEGIN; INSERT INTO orders (id, note) VALUES (nextval('number') + 10000, 'kept'); SAVEPOINT s;
     INSERT INTO orders (id, note) VALUES (nextval('number') + 10000, 'not kept'); ROLLBACK TO s;
     INSERT INTO event VALUES (nextval('number'), 3, 'both $w'), (nextval('number'), 7, 'both $w'); COMMIT`,
  `INSERT INTO "Odd one"."we""ird" VALUES ('k' || nextval('number'), 'new', '{"a": 1.10}')`,
  `UPDATE event SET day = 9 - day WHERE id = (SELECT max(id) FROM event WHERE what = 'both $w')`,
  // This transaction exceeds `logical_decoding_work_mem`, so it is streamed before it commits.
  `INSERT INTO event SELECT nextval('number'), 1, repeat('x', 90) || $w FROM generate_series(1, 600)`,
  `DELETE FROM event WHERE day = 1 AND what LIKE 'x%$w'`,
  `BEGIN; INSERT INTO orders (id) VALUES (nextval('number') + 10000); ROLLBACK`,
];

/** Starts writers that cycle through all the transactions until they are stopped. */
export async function startLoad(real: ReplicatingPair, side: Side, writers = 4): Promise<Load> {
  let stopping = false;
  let done = 0;
  const clients = await Promise.all(Array.from({ length: writers }, () => real.connect(side)));
  const running = clients.map(async (client, w) => {
    for (let i = w * 3; !stopping; i++) {
      await client.query(transactions[i % transactions.length]?.replaceAll('$w', String(w)) ?? '');
      done += 1;
      await delay(30);
    }
  });
  return {
    done: () => done,
    async stop() {
      stopping = true;
      await Promise.all(running);
      await Promise.all(clients.map((client) => client.end()));
    },
  };
}
