import { listed, type Obstacle } from '../../../../core/index.js';
import { queryValues, queryRows } from '../../server/query.js';
import { mayDifferBetweenClusters } from '../../server/reviewed-settings.js';
import { readFacts } from '../../server/facts.js';
import { type Inspected, obstacleOn, obstaclesFrom, serverLabel, type UpgradeCheck } from './check.js';
import { showValue, differs, labelOf, namesOf } from '../../../../core/safety/facts.js';

/*
 * A major upgrade moves clients to a separately configured target cluster (`destination`). These checks
 * compare the two primaries and return blockers (obstacles), which an operator can waive with `--accept` and
 * the name in `acceptAs`.
 */

/** Returns the preflight checks for server configuration that would change for clients at the cutover. */
export const configurationChecks = (source: Inspected, destination: Inspected): UpgradeCheck[] => [
  { what: 'the settings that affect clients', run: () => settingObstacles(source, destination) },
  { what: 'pg_hba.conf', run: () => hbaObstacles(source, destination) },
  { what: 'the server settings', run: () => otherSettingObstacles(source, destination) },
];

/**
 * The client-visible settings that must be equal.
 * https://www.postgresql.org/docs/18/runtime-config-client.html
 */
const mustMatch = [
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
/** The settings that may be higher on the target, but not lower. */
const atLeast = ['max_connections', 'max_prepared_transactions'];

/**
 * Selects the server-level value of each setting, since role and database settings are copied anyway. If this
 * session overrides a setting, the value comes from the configuration files, and a transaction-local
 * `set_config` converts it to its display format.
 * https://www.postgresql.org/docs/18/view-pg-file-settings.html
 */
const serverSettingsQuery = `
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

export const readClientSettings = (server: Pick<Inspected, 'client'>): Promise<Setting[]> =>
  queryRows<Setting>(server.client, serverSettingsQuery, [[...mustMatch, ...atLeast]]);

export const differingSettings = (onSource: readonly Setting[], targetSettings: readonly Setting[]) => {
  const onTarget = new Map(targetSettings.map((s) => [s.name, s.value]));
  return onSource.flatMap(({ name, value }) => {
    const other = onTarget.get(name);
    const fits = atLeast.includes(name) ? Number(other) >= Number(value) : other === value;
    // Ignore settings that do not exist in the target's version.
    return other === undefined || fits ? [] : [{ name, value, other }];
  });
};

async function settingObstacles(source: Inspected, destination: Inspected): Promise<Obstacle[]> {
  const diffs = differingSettings(await readClientSettings(source), await readClientSettings(destination));
  return obstaclesFrom(destination, diffs, (first) => ({
    code: 'PG_SETTINGS_DIFFER',
    message: `client-visible settings on ${serverLabel(destination)} differ from those on ${serverLabel(source)}: ${listed(diffs.map((s) => `${s.name} '${s.other}' instead of '${s.value}'`))}`,
    remedy: `On every target node, run ALTER SYSTEM SET ${first.name} = …; and reload or restart the server. If the differences are intended, acknowledge them with --accept server-settings.`,
    usesAlterSystem: true,
    acceptAs: 'server-settings',
  }));
}

/**
 * Reports differences in all settings outside {@link mustMatch}, except those known to be allowed to differ
 * between clusters.
 */
async function otherSettingObstacles(source: Inspected, destination: Inspected): Promise<Obstacle[]> {
  const [from, to] = [await readFacts(source.client), await readFacts(destination.client)];
  const diffs = namesOf([from], 'block')
    .filter(
      (name) =>
        !mustMatch.includes(labelOf(name)) &&
        !mayDifferBetweenClusters(labelOf(name)) &&
        differs(name, from, to),
    )
    .map(
      (name) =>
        `${labelOf(name)} (source: ${showValue(from.facts[name])}; target: ${showValue(to.facts[name])})`,
    );
  return obstaclesFrom(destination, diffs, () => ({
    code: 'PG_SETTINGS_DIFFER',
    message: `these settings would change at the cutover: ${diffs.join(', ')}`,
    remedy:
      "Apply the source's values on every target node, then reload or restart the servers. If the differences are intended, acknowledge them with --accept server-settings.",
    acceptAs: 'server-settings',
  }));
}

/**
 * Compares the `pg_hba.conf` rules in order. Rules for replication and for rollgate's roles may differ.
 * https://www.postgresql.org/docs/18/view-pg-hba-file-rules.html
 */
async function hbaObstacles(source: Inspected, destination: Inspected): Promise<Obstacle[]> {
  const [onSource, onTarget] = [await readHbaRules(source), await readHbaRules(destination)];
  if (JSON.stringify(onSource) === JSON.stringify(onTarget)) return [];
  return obstacleOn(destination, {
    code: 'PG_HOST_RULES',
    message: `pg_hba.conf on ${serverLabel(destination)} differs from the file on ${serverLabel(source)}: ${differingRules(onSource, onTarget)}`,
    remedy:
      'Update pg_hba.conf on every target node to match the source, then reload the configuration. If the rules already allow the same clients, acknowledge the difference with --accept host-rules.',
    acceptAs: 'host-rules',
  });
}

/** Describes how the target's `pg_hba.conf` rules differ from the source's. */
export function differingRules(onSource: readonly string[], onTarget: readonly string[]): string {
  const missing = onSource.filter((rule) => !onTarget.includes(rule));
  const extra = onTarget.filter((rule) => !onSource.includes(rule));
  const parts = [
    ...(missing.length > 0 ? [`the target is missing ${listed(missing)}`] : []),
    ...(extra.length > 0 ? [`only the target has ${listed(extra)}`] : []),
  ];
  return parts.join('; ') || 'the rules are in a different order';
}

const readHbaRules = (server: Inspected): Promise<string[]> =>
  queryValues(
    server.client,
    `SELECT concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask,
                        auth_method, array_to_string(options, ' '), error) AS rule
         FROM pg_hba_file_rules
        WHERE database IS DISTINCT FROM '{replication}'
          AND (SELECT bool_and(u = current_user OR u ~ '^/?\\^?rollgate')  FROM unnest(user_name) u) IS NOT TRUE
        ORDER BY line_number`,
  );
