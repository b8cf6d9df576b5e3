import type { ClientConfig } from 'pg';
import { expect, onTestFinished } from 'vitest';
import { createRole, createTable, findLost, query, startClient } from '../../random/client.js';

/** Writes to a cluster until the test ends, independently of rollgate's probe. The first node must be the primary. */
export async function startApplication(nodes: readonly (readonly [id: string, server: ClientConfig])[]) {
  const servers = nodes.map(([, server]) => server);
  const [first] = servers;
  if (!first) throw new Error('the cluster has no nodes');
  const profile = { role: 'ordinary', order: [...nodes.keys()], reconnectMs: 100 } as const;
  await createRole(first, profile);
  await createTable(first);
  const client = startClient(profile, new Map(nodes));
  onTestFinished(() => client.stop());
  return {
    /** Expects that writes continue, and that every node has all that were acknowledged. */
    async verify() {
      await expect.poll(() => client.ledger.size).toBeGreaterThan(client.ledger.size);
      const ledger = new Map(client.ledger);
      const versions: unknown[] = [];
      for (const server of servers) {
        await expect.poll(() => findLost(ledger, server)).toEqual([]);
        const [row] = await query<{ server_version: string }>(server, 'SHOW server_version');
        versions.push(row?.server_version);
      }
      return { versions, primary: String([...ledger.values()].at(-1)) };
    },
  };
}
