import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Client, type ClientConfig } from 'pg';
import { messageOf } from '../../core/index.js';

/**
 * Simulated application clients of the {@link shop} database. They connect to any node that accepts writes.
 */
export interface Shoppers {
  /** Returns the number of acknowledged transactions. */
  confirmed(): number;
  /** Returns the longest interval without an acknowledgment since the previous call, in milliseconds. */
  takeLongestGap(): number;
  /** Returns the errors on established sessions. Failed connection attempts are not included. */
  errors(): readonly string[];
  /** Stops the clients without verifying their writes. */
  leave(): Promise<void>;
  /** Stops the clients and returns the acknowledged orders and invoices that are missing or incomplete. */
  finish(): Promise<readonly string[]>;
}

/** Every fourth client is a tenant, which writes invoices under row-level security. */
const tenantEvery = 4;

/**
 * Starts clients that place orders in a loop. Each transaction exercises the deferred foreign key and the
 * outbox trigger. After a failure, the client reconnects and uses a new ID.
 * @param nodes the nodes of both clusters, whose user and password are ignored
 * @param pauseMs the pause between a client's transactions
 */
export function startShoppers(
  nodes: readonly ClientConfig[],
  { count, pauseMs }: { readonly count: number; readonly pauseMs: number },
): Shoppers {
  const orders: string[] = [];
  const invoices: string[] = [];
  const errors: string[] = [];
  let stopped = false;
  let acknowledgedAt = performance.now();
  let longestGapMs = 0;
  const updateGap = (): number => (longestGapMs = Math.max(longestGapMs, performance.now() - acknowledgedAt));
  const isRunning = (): boolean => !stopped;
  const runClient = async (number: number): Promise<void> => {
    const isTenant = number % tenantEvery === tenantEvery - 1;
    const user = isTenant ? 'tenant_north' : 'shop_app';
    while (isRunning()) {
      const client = await connectToPrimary(nodes, user);
      if (client === undefined) {
        await delay(20);
        continue;
      }
      try {
        while (isRunning()) {
          if (isTenant) invoices.push(await writeInvoice(client));
          else orders.push(await placeOrder(client));
          updateGap();
          acknowledgedAt = performance.now();
          if (pauseMs > 0) await delay(pauseMs);
        }
      } catch (error) {
        // The failed transaction was not acknowledged, so it is not verified later.
        errors.push(messageOf(error));
      } finally {
        await client.end().catch(() => undefined);
      }
    }
  };
  const clients = Array.from({ length: count }, (_, number) => runClient(number));
  const leave = async (): Promise<void> => {
    stopped = true;
    await Promise.all(clients);
  };
  return {
    confirmed: () => orders.length + invoices.length,
    takeLongestGap() {
      const gapMs = updateGap();
      longestGapMs = 0;
      return gapMs;
    },
    errors: () => errors,
    leave,
    async finish() {
      await leave();
      return [
        ...(await findMissing(nodes, 'shop_app', orders, completeOrders)).map((id) => `order ${id}`),
        ...(await findMissing(nodes, 'tenant_north', invoices, 'SELECT id::text FROM shop.invoice')).map(
          (id) => `invoice ${id}`,
        ),
      ];
    },
  };
}

/** Selects the orders that have both line items and both outbox entries. */
const completeOrders = `
  SELECT o.id::text FROM shop.orders o
   WHERE o.state = 'sent' AND (SELECT count(*) FROM shop.line l WHERE l.orders = o.id) = 2
     AND (SELECT array_agg(x.what ->> 'state' ORDER BY x.id) FROM shop.outbox x WHERE x.orders = o.id) = '{new,sent}'`;

async function findMissing(
  nodes: readonly ClientConfig[],
  user: string,
  acknowledged: readonly string[],
  storedSql: string,
): Promise<string[]> {
  const client = await connectToPrimary(nodes, user);
  if (client === undefined) throw new Error(`no primary accepts logins from ${user}`);
  try {
    const { rows } = await client.query<{ id: string }>(
      `SELECT id FROM unnest($1::text[]) AS c (id) EXCEPT (${storedSql})`,
      [acknowledged],
    );
    return rows.map((row) => row.id);
  } finally {
    await client.end();
  }
}

async function placeOrder(client: Client): Promise<string> {
  const { rows } = await client.query<{ id: string }>("SELECT nextval('shop.orders_id_seq') AS id");
  const id = rows[0]?.id ?? '';
  await client.query('BEGIN');
  await client.query("INSERT INTO shop.line VALUES ($1, 1, 'a book'), ($1, 2, 'a lamp')", [id]);
  await client.query('INSERT INTO shop.orders (id, customer, amount) VALUES ($1, 1 + $1::bigint % 10, 9.5)', [
    id,
  ]);
  await client.query("UPDATE shop.orders SET state = 'sent' WHERE id = $1", [id]);
  await client.query('COMMIT');
  return id;
}

async function writeInvoice(client: Client): Promise<string> {
  const id = randomUUID();
  await client.query('INSERT INTO shop.invoice (id, amount) VALUES ($1, 12.5)', [id]);
  return id;
}

/** Connects to the node that accepts writes. Returns `undefined` if no primary accepts this user's login. */
async function connectToPrimary(nodes: readonly ClientConfig[], user: string): Promise<Client | undefined> {
  for (const node of nodes) {
    const client = new Client({ ...node, user, password: 'app', connectionTimeoutMillis: 2000 });
    client.on('error', () => undefined);
    try {
      await client.connect();
      const { rows } = await client.query<{ standby: boolean }>('SELECT pg_is_in_recovery() AS standby');
      if (rows[0]?.standby === false) return client;
      await client.end();
    } catch {
      await client.end().catch(() => undefined);
    }
  }
  return undefined;
}
