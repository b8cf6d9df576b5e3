import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { Client, type ClientConfig } from 'pg';
import { messageOf } from '../../core/index.js';

/** Clients of the {@link shop}, as an application has them: on whichever node takes the writes. */
export interface Shoppers {
  /** How many of their transactions have been confirmed so far. */
  confirmed(): number;
  /** What they were told instead of an answer, in a session that they had. */
  errors(): readonly string[];
  /** Let them go. */
  leave(): Promise<void>;
  /** Let them go, and see whether everything that was confirmed is there and whole. @returns what is not */
  finish(): Promise<readonly string[]>;
}

/** One of them in so many is a tenant, who writes behind row-level security. */
const tenants = 4;

/**
 * Each orders, pays, and sends, again and again: lines before their order, a trigger that fills the outbox, all of it
 * in one transaction. What fails is begun anew with another number.
 * @param nodes of both clusters, without user and password
 * @param pauseMs between two transactions of one client
 */
export function sendShoppers(
  nodes: readonly ClientConfig[],
  { count, pauseMs }: { readonly count: number; readonly pauseMs: number },
): Shoppers {
  const orders: string[] = [];
  const invoices: string[] = [];
  const errors: string[] = [];
  let over = false;
  const goOn = (): boolean => !over;
  const one = async (number: number): Promise<void> => {
    const isTenant = number % tenants === tenants - 1;
    const user = isTenant ? 'tenant_north' : 'shop_app';
    while (goOn()) {
      const client = await find(nodes, user);
      if (client === undefined) {
        await delay(20);
        continue;
      }
      try {
        while (goOn()) {
          if (isTenant) invoices.push(await invoice(client));
          else orders.push(await order(client));
          if (pauseMs > 0) await delay(pauseMs);
        }
      } catch (error) {
        // Whatever it was, nothing of it was confirmed.
        errors.push(messageOf(error));
      } finally {
        await client.end().catch(() => undefined);
      }
    }
  };
  const all = Array.from({ length: count }, (_, number) => one(number));
  const leave = async (): Promise<void> => {
    over = true;
    await Promise.all(all);
  };
  return {
    confirmed: () => orders.length + invoices.length,
    errors: () => errors,
    leave,
    async finish() {
      await leave();
      return [
        ...(await missing(nodes, 'shop_app', orders, wholeOrders)).map((id) => `order ${id}`),
        ...(await missing(nodes, 'tenant_north', invoices, 'SELECT id::text FROM shop.invoice')).map(
          (id) => `invoice ${id}`,
        ),
      ];
    },
  };
}

/** With both lines and everything that the trigger has written. */
const wholeOrders = `
  SELECT o.id::text FROM shop.orders o
   WHERE o.state = 'sent' AND (SELECT count(*) FROM shop.line l WHERE l.orders = o.id) = 2
     AND (SELECT array_agg(x.what ->> 'state' ORDER BY x.id) FROM shop.outbox x WHERE x.orders = o.id) = '{new,sent}'`;

async function missing(
  nodes: readonly ClientConfig[],
  user: string,
  confirmed: readonly string[],
  there: string,
): Promise<string[]> {
  const client = await find(nodes, user);
  if (client === undefined) throw new Error(`no node that takes writes lets ${user} in`);
  try {
    const { rows } = await client.query<{ id: string }>(
      `SELECT id FROM unnest($1::text[]) AS c (id) EXCEPT (${there})`,
      [confirmed],
    );
    return rows.map((row) => row.id);
  } finally {
    await client.end();
  }
}

async function order(client: Client): Promise<string> {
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

async function invoice(client: Client): Promise<string> {
  const id = randomUUID();
  await client.query('INSERT INTO shop.invoice (id, amount) VALUES ($1, 12.5)', [id]);
  return id;
}

/** A session on the node that takes writes; `undefined`: none lets this user in now. */
async function find(nodes: readonly ClientConfig[], user: string): Promise<Client | undefined> {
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
