import type { ClientBase } from 'pg';
import { queryRow } from './query.js';
import type { SettingType } from './setting-values.js';

export interface Setting extends SettingType {
  readonly value: string;
  /** False for free text, which may contain credentials. */
  readonly isPublic: boolean;
  readonly isDefault: boolean;
  /** The entry in the configuration files, and whether it awaits a restart. */
  readonly configured: string | null;
  readonly isPending: boolean;
  /** Whether `value` comes from the files, because this session cannot see the server's value. */
  readonly isHidden: boolean;
  /** Whether the file with the entry was modified after the last reload. */
  readonly isFileNewer: boolean;
}

type Settings = Readonly<Record<string, Setting>>;

/** Patroni passes some settings on the command line, and writes their next values to the main configuration file. */
export const pendingOptionsSql = `
  SELECT s.name FROM pg_settings s JOIN pg_file_settings f ON lower(f.name) = lower(s.name)
   WHERE s.source = 'command line' AND f.error IS NOT NULL AND f.sourcefile = current_setting('config_file')`;

/**
 * The server-level value of every setting. Role and database settings are replicated, so they cannot differ; where one
 * of them or a startup option hides the server's value from this session, the configuration files supply it. The files
 * also supply custom settings, which `pg_settings` omits. https://www.postgresql.org/docs/18/view-pg-settings.html
 */
const statement = `
  WITH files AS (
    SELECT DISTINCT ON (1) lower(name) AS name, setting, error, sourcefile FROM pg_file_settings WHERE name IS NOT NULL ORDER BY 1, seqno DESC),
  effective AS (
    SELECT coalesce(lower(s.name), f.name) AS name, s.context, f.setting AS configured, s.vartype, s.unit, hidden,
           ((pg_stat_file(f.sourcefile, true)).modification > pg_conf_load_time()) IS TRUE AS is_file_newer,
           (s.context = 'postmaster' AND s.source <> 'command line'
            AND (f.error IS NOT NULL OR f.name IS NULL AND s.source = 'configuration file')
            OR $1 AND s.name IN (${pendingOptionsSql})) IS TRUE AS is_pending,
           s.vartype <> 'string' OR s.name LIKE '%\\_libraries' AS is_public,
           CASE WHEN hidden THEN f.name IS NULL ELSE s.source = 'default' END AS is_default,
           CASE WHEN hidden THEN coalesce(f.setting, s.boot_val, '') ELSE current_setting(s.name) END AS value
      FROM pg_settings s FULL JOIN files f ON f.name = lower(s.name),
           LATERAL (SELECT s.name IS NULL OR s.source IN ('global', 'database', 'user', 'database user', 'client', 'session')) h(hidden))
  SELECT json_object_agg(name, json_build_object('value', value, 'isDefault', is_default,
           'configured', configured, 'isPending', is_pending, 'isHidden', hidden, 'isFileNewer', is_file_newer,
           'type', vartype, 'unit', unit, 'isPublic', is_public IS TRUE)) AS settings
    FROM effective WHERE context IS DISTINCT FROM 'internal'`;

/** @param isManaged Whether Patroni starts the server, in which case a restart can also change command-line options. */
export const readSettings = async (client: ClientBase, isManaged = false): Promise<Settings> =>
  (await queryRow<{ settings: Settings }>(client, statement, [isManaged])).settings;
