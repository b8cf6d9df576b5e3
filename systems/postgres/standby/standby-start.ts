import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { backupName } from '../clone/slot.js';
import { setDdlGuard } from '../major/ddl-guard.js';
import { longSession } from '../major/long-session.js';
import { ourSlots } from '../server/objects.js';
import { primaryIfThere, primaryOf } from '../server/primary.js';
import { createProbeRole } from '../server/scratch.js';
import { isManaged } from '../server/sessions.js';
import { createFollow } from './follow.js';
import { createCheckIndexes } from './indexes.js';
import { createInspect } from './inspect.js';
import { createAccept, createAddReplicas } from './replicas.js';
import type { StandbyDependencies } from './site.js';
import { slotsFor } from './slots.js';
import { createPromote, createStart, createUpgrade } from './upgrade.js';
import { createDiscard } from './wipe.js';

/**
 * The destination of a major upgrade, made of a standby: base backup, promotion at the position of a logical slot, pg_upgrade. Until
 * then its servers are processes of ours beside the data directory, with or without Patroni; the service of a node gets data that is
 * of the new version, and closed. https://www.postgresql.org/docs/18/pgupgrade.html
 */
export function createStandbyStart(deps: StandbyDependencies): StandbyStart {
  const { sessions, migration, manager } = deps;
  return {
    inspect: createInspect(deps),
    // The indexes have been checked for that, and the plan has asked about what else is sorted.
    obstacles: async (...input) =>
      (await migration.obstacles(...input)).filter(({ code }) => code !== 'PG_COLLATION_VERSION'),
    async prepare({ source, destination }, ctx) {
      if (isManaged(source)) {
        await manager.spare(source, 'logical', ourSlots, true);
        await manager.spare(source, 'physical', slotsFor(destination), true);
      }
      // Before the guard is there: a role and its grants are definitions too.
      await createProbeRole(sessions, source);
      await setDdlGuard(sessions, source, ctx);
    },
    follow: createFollow(deps),
    promote: createPromote(deps),
    upgrade: createUpgrade(deps),
    start: createStart(deps),
    checkIndexes: createCheckIndexes(sessions),
    // pg_upgrade keeps none before 18, and never those of several columns.
    async gatherStatistics({ destination }, ctx) {
      const primary = await primaryOf(sessions, destination);
      await longSession(primary, ctx, { name: 'statistics' }, (client) => client.query('ANALYZE'));
    },
    addReplicas: createAddReplicas(deps),
    async copied({ source, destination }) {
      for (const cluster of [source, destination]) {
        const primary = await primaryIfThere(sessions, cluster);
        if (primary instanceof Error) continue;
        // Patroni's has the name of its node.
        const { rows } = await primary.on((client) =>
          client.query<{ bytes: number; totalBytes: number }>(
            `SELECT sum(backup_streamed)::float8 AS bytes, sum(backup_total)::float8 AS "totalBytes"
               FROM pg_stat_progress_basebackup JOIN pg_stat_replication USING (pid)
              WHERE application_name = $1 OR $2 HAVING sum(backup_total) > 0`,
            [backupName, cluster === destination],
          ),
        );
        if (rows[0]) return rows[0];
      }
      return undefined;
    },
    accept: createAccept(deps),
    discard: createDiscard(deps),
  };
}
