import type { EffectContext } from '../../../../core/index.js';
import type { Measurement } from '../../../../core/run/progress.js';
import { whileMeasuring } from '../server/measure.js';
import type { Server } from '../server/primary.js';
import { shadowName } from '../server/objects.js';
import { backupName } from './slot.js';

/** https://www.postgresql.org/docs/18/progress-reporting.html#BASEBACKUP-PROGRESS-REPORTING */
const backupsSql = `SELECT pid, coalesce(host(client_addr), 'localhost') AS address, backup_streamed::float8 AS done,
         backup_total::float8 AS total, nullif(phase, 'streaming database files') AS phase
    FROM pg_stat_progress_basebackup JOIN pg_stat_replication USING (pid)
   WHERE application_name = ANY ($1) ORDER BY backend_start`;

interface BackupRow {
  readonly pid: number;
  readonly address: string;
  readonly done: number;
  readonly total: number | null;
  readonly phase: string | null;
}

/**
 * Measures the base backups that `upstream` is sending. Patroni uses the node name as the `application_name`. Other
 * backups share one name, so concurrent ones are labeled with their client addresses.
 */
export async function measureBackups(upstream: Server, targets: readonly string[]): Promise<Measurement[]> {
  const { rows } = await upstream.withClient((client) =>
    client.query<BackupRow>(backupsSql, [[backupName, shadowName, ...targets]]),
  );
  const onlyTarget = rows.length === 1 && targets.length === 1 ? targets[0] : undefined;
  return rows.map(({ pid, address, done, total, phase }) => ({
    id: `${upstream.node}/${pid}`,
    label: `Base backup from ${upstream.node} to ${onlyTarget ?? address}`,
    unit: 'bytes',
    done,
    total: total ?? undefined,
    note: phase ?? undefined,
  }));
}

export function withBackupProgress<T>(
  ctx: EffectContext,
  upstreams: readonly Server[],
  targets: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  const measure = async (): Promise<Measurement[]> => {
    const results = await Promise.allSettled(upstreams.map((server) => measureBackups(server, targets)));
    const found = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    const failed = results.find((result) => result.status === 'rejected');
    // Under Patroni, the candidates include nodes that have not joined yet.
    if (failed && results.every(({ status }) => status === 'rejected')) throw failed.reason;
    return found;
  };
  return whileMeasuring(ctx, measure, work);
}
