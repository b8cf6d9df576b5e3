import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { type Clients, lightLoad, startClients } from '../../../lab/patroni/clients.js';
import { behindRouters, expectNoClientErrors, bypassHaproxy } from '../routers.js';
import { runLog, upgradePostgres } from '../upgrade.js';

describe('a complete upgrade behind PgBouncer and HAProxy', () => {
  it.each([
    { way: 'PgBouncer connects directly, and the worker is killed during the pause', straight: true },
    { way: 'PgBouncer connects through its fallback entry', straight: true, entry: '*' as const },
    { way: 'HAProxy selects the primary' },
  ])('R-ROUTE-1, R-ROUTE-2: clients see no error: $way', async ({ straight = false, entry }) => {
    let clients: Clients | undefined;
    const { state } = await upgradePostgres({
      faults:
        straight && entry === undefined
          ? [{ activity: 'settlePrimary', node: 'n1', nth: 1, at: 'during', step: 'promote' }]
          : [],
      before: async (sample) => {
        const cluster = await behindRouters(sample);
        if (straight) await bypassHaproxy(entry);
        clients = await startClients(lightLoad);
        return cluster;
      },
      after: async (_context, { state: ended }) => {
        expect(outcomeOf(ended), runLog(ended)).toBe('completed');
        if (clients) await expectNoClientErrors(clients, runLog(ended));
      },
    }).finally(() => clients?.leave());
    expect(state.writes).toMatchObject({ lost: 0 });
  });
});
