import { setTimeout as delay } from 'node:timers/promises';
import { Client, type ClientConfig } from 'pg';
import { messageOf } from '../../core/index.js';
import type { ClientProfile } from './generate.js';

/*
 * An application that shares no code with rollgate's probe. It connects directly to the nodes, in the order that its
 * profile gives, and writes to the first one that accepts a write. It does not check whether that node should.
 */

/** The client reconnects after this many writes, like a pool with a connection lifetime, and so revisits fenced nodes. */
const writesPerConnection = 20;
const writeIntervalMs = 100;

const login = { user: 'application', password: 'application' };

export async function query<Row extends object>(server: ClientConfig, statement: string): Promise<Row[]> {
  const client = new Client(server);
  await client.connect();
  try {
    return (await client.query<Row>(statement)).rows;
  } finally {
    await client.end();
  }
}

export async function createRole(server: ClientConfig, { role }: ClientProfile): Promise<void> {
  const superuser = role === 'superuser' ? 'SUPERUSER' : '';
  await query(server, `CREATE ROLE ${login.user} LOGIN ${superuser} PASSWORD '${login.password}'`);
}

export async function createTable(server: ClientConfig): Promise<void> {
  await query(
    server,
    `CREATE TABLE public.entries (id int PRIMARY KEY); GRANT ALL ON public.entries TO ${login.user}`,
  );
}

export interface IndependentClient {
  /** The ID of each acknowledged row, with the node that acknowledged it. */
  readonly ledger: ReadonlyMap<number, string>;
  /** The most recent error from each node. */
  readonly errors: ReadonlyMap<string, string>;
  /** Stops writing, then tries one last write on every node. Returns the nodes that acknowledged it. */
  writeToAll(): Promise<string[]>;
  stop(): Promise<void>;
}

/** @param servers how `settings.user` connects to each node, in the order that `profile.order` refers to */
export function startClient(
  profile: ClientProfile,
  servers: ReadonlyMap<string, ClientConfig>,
): IndependentClient {
  const ids = [...servers.keys()];
  const order = profile.order.flatMap((index) => ids[index] ?? []);
  const ledger = new Map<number, string>();
  const errors = new Map<string, string>();
  let lastId = 0;
  let stopped = false;

  /** Returns the number of acknowledged writes. A write that fails has an unknown outcome, and its ID is not reused. */
  async function writeTo(node: string): Promise<number> {
    const client = new Client({
      ...servers.get(node),
      options: '',
      ...(profile.role !== 'settings.user' && login),
      query_timeout: 10_000,
    });
    client.on('error', (error) => errors.set(node, error.message));
    let written = 0;
    try {
      await client.connect();
      do {
        const id = ++lastId;
        await client.query('INSERT INTO public.entries VALUES ($1)', [id]);
        ledger.set(id, node);
        await delay(writeIntervalMs);
      } while (++written < writesPerConnection && !stopped);
    } catch (error) {
      errors.set(node, messageOf(error));
    }
    // A frozen node does not complete the disconnect.
    void client.end();
    return written;
  }

  async function keepWriting(): Promise<void> {
    while (!stopped) {
      let written = 0;
      for (const node of order) written ||= await writeTo(node);
      await waitAfter(written);
    }
  }

  async function waitAfter(written: number): Promise<void> {
    if (written < writesPerConnection && !stopped) await delay(profile.reconnectMs);
  }

  const writing = keepWriting();
  const stop = (): Promise<void> => {
    stopped = true;
    return writing;
  };
  return {
    ledger,
    errors,
    stop,
    async writeToAll() {
      await stop();
      const written = await Promise.all(order.map(writeTo));
      return order.filter((_, i) => written[i] === 1);
    },
  };
}

/** Returns the ledger entries that `server` does not have. */
export async function findLost(
  ledger: IndependentClient['ledger'],
  server: ClientConfig,
): Promise<[number, string][]> {
  const rows = await query<{ id: number }>(server, 'SELECT id FROM public.entries');
  const present = new Set(rows.map(({ id }) => id));
  return [...ledger].filter(([id]) => !present.has(id));
}
