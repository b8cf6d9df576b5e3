import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from 'pg';
import type { Side } from '../../../../../../core/index.js';
import type { CutoverPair } from './cutover-pair.js';

interface Write {
  readonly writer: number;
  readonly seq: number;
  readonly id: string;
  readonly ticket: string;
  readonly side: Side;
  readonly at: number;
}

export interface Writers {
  /** All acknowledged writes, with the sequence values assigned to them. */
  readonly acknowledged: readonly Write[];
  /** The error code of each write that failed in an established session. */
  readonly refused: readonly string[];
  stop(): Promise<void>;
}

const order: readonly Side[] = ['source', 'destination'];

/**
 * Starts simulated application clients for cutover tests. Each one connects to whichever cluster accepts its
 * login and records its acknowledged writes.
 */
export function startWriters(clusters: CutoverPair, count: number): Writers {
  const acknowledged: Write[] = [];
  const refused: string[] = [];
  let ended = false;
  const run = async (writer: number): Promise<void> => {
    let session: { client: Client; side: Side } | undefined;
    for (let seq = 0; !ended; seq++) {
      try {
        session ??= await connectToActive(clusters);
        const { client, side } = session;
        const { rows } = await client.query<{ id: string; ticket: string }>(
          "INSERT INTO orders (writer, seq, ticket) VALUES ($1, $2, nextval('tickets')) RETURNING id::text, ticket::text",
          [writer, seq],
        );
        const [row] = rows;
        if (row) acknowledged.push({ writer, seq, ...row, side, at: Date.now() });
      } catch (error) {
        const { code } = error as { code?: string };
        if (session && code !== undefined) refused.push(code);
        // The outcome of this write is unknown, so the next write uses a new `seq`.
        await session?.client.end();
        session = undefined;
        await delay(2);
      }
      await delay(1);
    }
    await session?.client.end();
  };
  const running = Array.from({ length: count }, (_, writer) => run(writer));
  return {
    acknowledged,
    refused,
    async stop() {
      ended = true;
      await Promise.all(running);
    },
  };
}

async function connectToActive(clusters: CutoverPair): Promise<{ client: Client; side: Side }> {
  const failures: unknown[] = [];
  for (const side of order) {
    try {
      return { client: await clusters.login(side, 'app'), side };
    } catch (error) {
      failures.push(error);
    }
  }
  throw new AggregateError(failures, 'no side lets a writer in');
}
