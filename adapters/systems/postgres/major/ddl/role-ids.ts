import { isDeepStrictEqual } from 'node:util';
import type { EffectContext, Pair } from '../../../../../core/index.js';
import { transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { readFact, writeFact } from '../bookkeeping.js';
import { everyDatabase, isAdditional } from '../databases/scope.js';
import { onBothSides, otherSide, pairPrimaries } from '../servers.js';
import { knownRoles, synchronizeActiveRoles } from './role-sync.js';
import { roleIdsFact } from './routines.js';
import { refreshDumpAccess } from '../dumps/access.js';

/**
 * Synchronizes the roles if `pair` is the main database, and updates the database's {@link roleIdsFact} on both
 * clusters. Idempotent.
 */
export async function synchronizeDatabaseRoles(
  sessions: Sessions,
  pair: Pair,
  ctx: EffectContext,
): Promise<void> {
  const servers = await pairPrimaries(sessions, pair);
  await onBothSides((side) => refreshDumpAccess(servers[side]));
  if (!isAdditional(pair.source)) await synchronizeActiveRoles(servers, ctx);
  const known = await everyDatabase(sessions, servers.destination)[0].withClient(knownRoles);
  if (known.length === 0) return;
  await onBothSides((side) =>
    servers[side].withClient(async (client) => {
      const ids = Object.fromEntries(
        known.flatMap(({ oids: { [side]: own, [otherSide(side)]: peer } }) =>
          own === undefined || peer === undefined ? [] : [[peer, own] as const],
        ),
      );
      if (isDeepStrictEqual(await readFact(client, roleIdsFact), ids)) return;
      await transaction(client, async () => {
        // A synchronous commit would hang while reverse replication is being restarted.
        await client.query('SET LOCAL synchronous_commit = local');
        await writeFact(client, roleIdsFact, ids);
      });
    }),
  );
}
