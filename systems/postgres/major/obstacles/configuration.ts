import { listed, type Obstacle } from '../../../../core/index.js';
import { columnOf, queryRows } from '../../server/query.js';
import { mayDifferBetweenClusters } from '../../server/reviewed-settings.js';
import { describeValue, readSettings } from '../../server/effective-settings.js';
import { type Look, obstacleOn, obstaclesFrom, placeOf, type Question } from './look.js';

/** What clients notice of a server's own configuration, although every row is the same. */
export const configurationQuestions = (source: Look, destination: Look): Question[] => [
  { what: 'the settings that affect clients', ask: () => settings(source, destination) },
  { what: 'pg_hba.conf', ask: () => hostRules(source, destination) },
];

/** https://www.postgresql.org/docs/18/runtime-config-client.html */
const same = [
  'timezone',
  'datestyle',
  'intervalstyle',
  'extra_float_digits',
  'bytea_output',
  'xmlbinary',
  'xmloption',
  'lc_monetary',
  'lc_numeric',
  'lc_time',
  'default_text_search_config',
  'search_path',
  'array_nulls',
  'backslash_quote',
  'standard_conforming_strings',
  'transform_null_equals',
  'default_transaction_isolation',
  'default_transaction_read_only',
  'default_transaction_deferrable',
  'row_security',
  'session_replication_role',
  'lo_compat_privileges',
  'default_tablespace',
  'temp_tablespaces',
  'default_table_access_method',
  'statement_timeout',
  'lock_timeout',
  'transaction_timeout',
  'idle_in_transaction_session_timeout',
  'idle_session_timeout',
  'fsync',
  'full_page_writes',
  'synchronous_commit',
  'shared_preload_libraries',
  'session_preload_libraries',
  'local_preload_libraries',
];
/** More of them does no harm. */
const atLeast = ['max_connections', 'max_prepared_transactions'];

/**
 * SQL: as the server itself has it. What is set for a role or a database is carried over, and ours has settings too: then
 * it is asked what the files say, which `set_config` writes as the server shows it, for this statement alone.
 * https://www.postgresql.org/docs/18/view-pg-file-settings.html
 */
const ofServer = `
  SELECT lower(s.name) AS name,
         CASE WHEN s.source IN ('default', 'override', 'environment variable', 'configuration file', 'command line') THEN current_setting(s.name)
              ELSE set_config(s.name, coalesce((SELECT f.setting FROM pg_file_settings f
                                                 WHERE lower(f.name) = lower(s.name) AND f.applied ORDER BY f.seqno DESC LIMIT 1), s.boot_val), true)
         END AS value
    FROM pg_settings s WHERE lower(s.name) = ANY ($1) ORDER BY 1`;

interface Setting {
  readonly name: string;
  readonly value: string;
}

export const noticedSettings = (look: Pick<Look, 'client'>): Promise<Setting[]> =>
  queryRows<Setting>(look.client, ofServer, [[...same, ...atLeast]]);

export const differingSettings = (here: readonly Setting[], theirs: readonly Setting[]) => {
  const there = new Map(theirs.map((s) => [s.name, s.value]));
  return here.flatMap(({ name, value }) => {
    const other = there.get(name);
    const fits = atLeast.includes(name) ? Number(other) >= Number(value) : other === value;
    // One that a version does not have is no difference of configuration.
    return other === undefined || fits ? [] : [{ name, value, other }];
  });
};

async function settings(source: Look, destination: Look): Promise<Obstacle[]> {
  const found = differingSettings(await noticedSettings(source), await noticedSettings(destination));
  return obstaclesFrom(destination, found, (first) => ({
    code: 'PG_SETTINGS_DIFFER',
    message: `client-visible settings on ${placeOf(destination)} differ from those on ${placeOf(source)}: ${listed(found.map((s) => `${s.name} '${s.other}' instead of '${s.value}'`))}`,
    remedy: `On every target node, run ALTER SYSTEM SET ${first.name} = …; and reload or restart the server. If the differences are intended, acknowledge them with --accept server-settings.`,
    usesAlterSystem: true,
    acceptAs: 'server-settings',
  }));
}

/** Every other setting of the source must be equal too, unless it is on the reviewed list. */
export async function otherSettingObstacles(source: Look, destination: Look): Promise<Obstacle[]> {
  const [from, to] = [await readSettings(source.client), await readSettings(destination.client)];
  const found = Object.entries(from.settings).flatMap(([name, original]) => {
    const other = to.settings[name];
    if (same.includes(name) || mayDifferBetweenClusters(name) || original?.value === other?.value) return [];
    // The new version may have changed the default, or removed a built-in setting.
    if (original?.isDefault === true && other?.isDefault !== false) return [];
    if (!other && !name.includes('.')) return [];
    return [`${name} (source: ${describeValue(original)}; target: ${describeValue(other)})`];
  });
  return obstaclesFrom(destination, found.sort(), () => ({
    code: 'PG_SETTINGS_DIFFER',
    message: `these settings would change at the cutover: ${found.join(', ')}`,
    remedy:
      "Apply the source's values on every target node, then reload or restart the servers. If the differences are intended, acknowledge them with --accept server-settings.",
    acceptAs: 'server-settings',
  }));
}

/**
 * The rules by which clients are let in, in their order; those for replication and for our own roles are each server's own.
 * https://www.postgresql.org/docs/18/view-pg-hba-file-rules.html
 */
async function hostRules(source: Look, destination: Look): Promise<Obstacle[]> {
  const [here, there] = [await rulesOf(source), await rulesOf(destination)];
  if (JSON.stringify(here) === JSON.stringify(there)) return [];
  return obstacleOn(destination, {
    code: 'PG_HOST_RULES',
    message: `pg_hba.conf on ${placeOf(destination)} differs from the file on ${placeOf(source)}: ${differingRules(here, there)}`,
    remedy:
      'Update pg_hba.conf on every target node to match the source, then reload the configuration. If the rules already allow the same clients, acknowledge the difference with --accept host-rules.',
    acceptAs: 'host-rules',
  });
}

/** In words, how the rules `there` differ from those `here`. */
export function differingRules(here: readonly string[], there: readonly string[]): string {
  const missing = here.filter((rule) => !there.includes(rule));
  const more = there.filter((rule) => !here.includes(rule));
  const seen = [
    ...(missing.length > 0 ? [`the target is missing ${listed(missing)}`] : []),
    ...(more.length > 0 ? [`only the target has ${listed(more)}`] : []),
  ];
  return seen.join('; ') || 'the rules are in a different order';
}

const rulesOf = (look: Look): Promise<string[]> =>
  columnOf(
    look.client,
    `SELECT concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask,
                        auth_method, array_to_string(options, ' '), error) AS rule
         FROM pg_hba_file_rules
        WHERE database IS DISTINCT FROM '{replication}'
          AND (SELECT bool_and(u = current_user OR u ~ '^/?\\^?rollgate')  FROM unnest(user_name) u) IS NOT TRUE
        ORDER BY line_number`,
  );
