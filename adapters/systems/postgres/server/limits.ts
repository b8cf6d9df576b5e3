import type { NodeId } from '../../../../core/index.js';

/*
 * A hot standby needs `max_connections` and four other limits to be at least as high as on its primary. It stops
 * replaying WAL if the primary restarts with a higher value, and it cannot start with a lower one.
 * https://www.postgresql.org/docs/18/hot-standby.html#HOT-STANDBY-ADMIN
 */

export interface Limit {
  readonly name: string;
  readonly now: string;
  /** The value after a restart. */
  readonly next: string;
}

/** An SQL expression for the server's limits, as a JSON array of {@link Limit}. */
export const limitsSql = `
  (SELECT json_agg(json_build_object('name', name, 'now', setting, 'next',
            CASE WHEN source = 'command line' THEN setting ELSE coalesce(
              (SELECT f.setting FROM pg_file_settings f WHERE lower(f.name) = s.name ORDER BY seqno DESC LIMIT 1),
              boot_val) END))
     FROM pg_settings s
    WHERE name IN ('max_connections', 'max_worker_processes', 'max_wal_senders', 'max_prepared_transactions',
                   'max_locks_per_transaction'))`;

/** The facts about one server that determine when it can apply its pending settings. */
export interface RestartNode {
  readonly id: NodeId;
  readonly isPrimary: boolean;
  readonly isDelayed: boolean;
  readonly pending: readonly string[];
  readonly limits: readonly Limit[];
  readonly startedAt: Date;
  /** The commit time of the last transaction that a replica replayed, on the primary's clock. */
  readonly replayedAt: Date | null;
}

export const loweredOn = ({ limits }: RestartNode): Limit[] =>
  limits.filter(({ now, next }) => Number(next) < Number(now));

const limitOn = ({ limits }: RestartNode, name: string, when: 'now' | 'next'): number =>
  Number(limits.find((limit) => limit.name === name)?.[when]);

/** Returns the lowered limits with which the replica could not start yet. */
export function prematureLimits(replica: RestartNode, primary: RestartNode): Limit[] {
  // The primary writes its limits to the WAL when it starts, and a delayed replica may still be before that record.
  const mayReplayOlderLimits = replica.isDelayed && (replica.replayedAt ?? 0) <= primary.startedAt;
  return loweredOn(replica).filter(
    ({ name, next }) => mayReplayOlderLimits || Number(next) < limitOn(primary, name, 'now'),
  );
}

/**
 * Returns the nodes to restart before the ordinary sequence, which are none unless the primary lowers a limit.
 * Replicas still precede the primary if it also raises a limit. Otherwise, one replica tries the other pending
 * settings first, so that a setting that prevents a start does not reach the primary.
 */
export function nodesToRestartFirst(primary: RestartNode, replicas: readonly RestartNode[]): NodeId[] {
  const lowered = loweredOn(primary).map(({ name }) => name);
  if (lowered.length === 0) return [];
  const tooLow = replicas.filter(({ limits }) =>
    limits.some(({ name, now }) => Number(now) < limitOn(primary, name, 'next')),
  );
  const hasUntriedSetting = primary.pending.some(
    (name) => !lowered.includes(name) && replicas.every(({ pending }) => pending.includes(name)),
  );
  const before = tooLow.length === 0 && hasUntriedSetting ? replicas.slice(0, 1) : tooLow;
  return [...before, primary].map(({ id }) => id);
}
