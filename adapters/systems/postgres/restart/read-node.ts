import type { ClusterSpec, NodeId } from '../../../../core/index.js';
import { pendingOptionsSql } from '../server/effective-settings.js';
import { queryRow } from '../server/query.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { pendingSettingsSql } from '../upgrade/preflight/pending-restart.js';
import { limitsSql, type RestartNode } from '../server/limits.js';

/**
 * An invalid entry can hide every other change. It counts as pending, so that the node is selected and its trial start
 * reports the error.
 */
const invalidEntriesSql = `
  SELECT DISTINCT coalesce(f.name, '(invalid line)') FROM pg_file_settings f LEFT JOIN pg_settings s ON lower(s.name) = lower(f.name)
   WHERE f.error IS NOT NULL AND f.sourcefile IS NOT NULL AND s.context IS DISTINCT FROM 'postmaster'`;

const statement = `
  SELECT NOT pg_is_in_recovery() AS "isPrimary", current_setting('recovery_min_apply_delay') <> '0' AS "isDelayed",
         ARRAY(${pendingSettingsSql}) || ARRAY(${pendingOptionsSql} AND $1) || ARRAY(${invalidEntriesSql}) AS pending,
         ${limitsSql} AS limits,
         pg_postmaster_start_time() AS "startedAt", pg_last_xact_replay_timestamp() AS "replayedAt"`;

export const readRestartNode = (sessions: Sessions, cluster: ClusterSpec, id: NodeId): Promise<RestartNode> =>
  sessions.withClient(cluster, id, async (client) => ({
    id,
    ...(await queryRow<Omit<RestartNode, 'id'>>(client, statement, [isManaged(cluster)])),
  }));
