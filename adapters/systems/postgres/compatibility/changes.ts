import type { Obstacle } from '../../../../core/index.js';
import {
  callsFunction,
  columnName,
  columnsOfType,
  extensionsNamed,
  functionsMatching,
  grantsOnFunctions,
  indexesWhere,
  localeProvider,
  objectsRemovedIn14,
  reindexStatement,
  roleSettings,
  storedColumns,
  usesOperatorClass,
} from './queries.js';
import { august2026, may2025, november2026 } from './releases.js';

/*
 * The changes from the migration sections of PostgreSQL's release notes that can break a running database, and that
 * its catalogs reveal. The throwaway instance (../scratch) finds objects that the new version cannot create or run,
 * and the new binaries check the configuration files. Neither sees the queries of applications.
 */

export type Method = 'rolling' | 'in-place' | 'standby' | 'rows';

export interface ReleaseChange {
  /** Identifies the change in `cause` and in the risk `change/NAME`. */
  readonly id: string;
  /** The first release of each major version that has the change. If omitted, it affects every major upgrade. */
  readonly since?: readonly string[];
  /** Later major releases that changed the same behavior again. */
  readonly repeatedIn?: readonly string[];
  /** The default is all methods. */
  readonly methods?: readonly Method[];
  /** Where the query runs. The default is every database on the primary. */
  readonly scope?: 'cluster' | 'node';
  /**
   * A `blocker` must be repaired before the upgrade, and a `task` afterward. A `risk` is a task that the operator must
   * acknowledge, because clients get wrong results or no data until it is done. A major upgrade repairs a
   * `stale-index` itself. A `removal` must be acknowledged, because the new version starts without a feature in use.
   */
  readonly kind: 'blocker' | 'risk' | 'task' | 'stale-index' | 'removal';
  /** Completes "PostgreSQL 18 …", and is followed by the names. */
  readonly effect: string;
  /** Selects the name of each affected object, and the statement that repairs it or NULL. */
  readonly query: string;
  /** Instructions in addition to the statements. */
  readonly advice?: string;
  /** Set if the advice of a task concerns applications, which should be changed before the upgrade. */
  readonly isForApplications?: true;
  /** The condition for `indexesWhere`, if a rebuild is the repair. */
  readonly indexes?: string;
  /** The code under which an earlier release reported the change. */
  readonly code?: Obstacle['code'];
}

const pgUpgrade = ['in-place', 'standby'] as const;

const rebuild = (indexes: string): Pick<ReleaseChange, 'indexes' | 'query' | 'methods'> => ({
  indexes,
  query: `SELECT c.oid::regclass::text, ${reindexStatement} FROM ${indexesWhere(indexes)}`,
  methods: ['rolling', ...pgUpgrade],
});

const removedSettings = (major: number, names: string): ReleaseChange => ({
  id: `settings-removed-in-${major}`,
  since: [`${major}.0`],
  scope: 'cluster',
  kind: 'blocker',
  effect: 'no longer has these settings of roles or databases',
  query: roleSettings(`(${names})=`),
});

/** A setting that the new configuration omits, although it changed the server's behavior. */
const removedFeature = (major: number, setting: string, result: string, advice: string): ReleaseChange => ({
  id: setting.replaceAll('_', '-'),
  since: [`${major}.0`],
  scope: 'node',
  kind: 'removal',
  effect: `no longer has this setting, so ${result}`,
  query: `SELECT name, NULL FROM pg_settings WHERE name = '${setting}' AND setting <> boot_val`,
  advice,
});

const removedNames = (major: number, names: string): ReleaseChange => ({
  id: `names-removed-in-${major}`,
  since: [`${major}.0`],
  kind: 'task',
  effect: 'has removed or renamed system functions or columns that these functions mention',
  query: functionsMatching(`\\m(${names})\\M`),
  advice: `Replace these names in the functions: ${names.replaceAll('|', ', ')}.`,
});

export const releaseChanges: readonly ReleaseChange[] = [
  {
    id: 'catalog-types',
    methods: pgUpgrade,
    kind: 'blocker',
    effect:
      'has other OIDs in its catalogs, so pg_upgrade rejects these columns of a reg* type or a catalog row type',
    query: columnsOfType(
      "oid < 16384 AND (typtype = 'c' OR typname ~ '^reg(collation|config|dictionary|namespace|oper|proc)')",
    ),
    advice: 'You can restore the types after the upgrade.',
  },
  {
    id: 'polymorphic-and-postfix',
    since: ['14.0'],
    kind: 'blocker',
    code: 'PG_REMOVED_FEATURES',
    effect:
      'cannot create postfix operators, or aggregates and operators that call array functions with anyarray',
    query: objectsRemovedIn14,
    advice:
      'After finalization, recreate postfix operators as functions, and the other objects with anycompatiblearray.',
  },
  {
    id: 'encoding-conversions',
    since: ['14.0'],
    kind: 'blocker',
    effect: 'requires other arguments for the functions of these encoding conversions',
    query:
      "SELECT conname, format('DROP CONVERSION %s.%I', connamespace::regnamespace, conname) FROM pg_conversion WHERE oid >= 16384",
  },
  {
    id: 'clientcert',
    since: ['14.0'],
    methods: pgUpgrade,
    scope: 'node',
    kind: 'blocker',
    effect: 'does not start with the clientcert values in these lines of pg_hba.conf',
    query: `SELECT number, NULL FROM regexp_split_to_table(encode(pg_read_binary_file(current_setting('hba_file')), 'escape'), '\\n')
      WITH ORDINALITY l (line, number) WHERE line ~ '^[^#]*(clientcert="?([01]|no-verify)|\\scert\\s[^#]*clientcert="?verify-ca)'`,
    advice:
      'Replace clientcert=1 with clientcert=verify-ca. Remove the option if it is 0 or no-verify, or if the method is cert. Then reload the configuration.',
  },
  {
    id: 'password-encryption',
    since: ['14.0'],
    scope: 'cluster',
    kind: 'task',
    effect:
      'hashes new passwords with SCRAM by default, which affects the next password change of these roles',
    query: `SELECT rolname, NULL FROM pg_authid, pg_settings
      WHERE rolpassword ^@ 'md5' AND name = 'password_encryption' AND source = 'default'`,
    advice:
      'Check that their drivers and connection poolers support SCRAM, or set password_encryption to md5.',
  },
  removedSettings(14, 'operator_precedence_warning|vacuum_cleanup_index_scale_factor'),
  {
    id: 'backup-function-grants',
    since: ['15.0'],
    kind: 'blocker',
    effect: 'cannot restore the privileges on these functions, which it has renamed or removed',
    query: grantsOnFunctions('pg_start_backup pg_stop_backup pg_is_in_backup pg_backup_start_time'),
    advice:
      'A backup tool that uses such a role, such as Barman, then fails until you grant it EXECUTE on pg_backup_start and pg_backup_stop in the new version.',
  },
  {
    id: 'python-2',
    since: ['15.0'],
    kind: 'blocker',
    effect: 'no longer has these Python 2 languages',
    query: extensionsNamed('plpythonu plpython2u'),
    advice: 'Port their functions to plpython3u first.',
  },
  removedNames(15, 'pg_start_backup|pg_stop_backup|pg_is_in_backup|pg_backup_start_time'),
  {
    id: 'createrole',
    since: ['16.0'],
    scope: 'cluster',
    kind: 'task',
    effect:
      'lets these CREATEROLE roles alter, drop and grant only the roles on which they have ADMIN OPTION',
    // A membership must not be circular.
    query: `SELECT a.rolname, format('GRANT %s TO %I WITH ADMIN TRUE%s', string_agg(quote_ident(r.rolname), ', ' ORDER BY r.rolname), a.rolname,
                                     CASE WHEN NOT is_member THEN ', INHERIT FALSE, SET FALSE' END)
      FROM pg_roles a, pg_roles r, pg_has_role(a.oid, r.oid, 'MEMBER') is_member
     WHERE a.rolcreaterole AND NOT a.rolsuper AND r.oid >= 16384 AND NOT (r.rolsuper OR r.rolreplication OR r.rolcreaterole) AND r.rolname !~ '^rollgate_'
       AND NOT pg_has_role(r.oid, a.oid, 'MEMBER') AND NOT pg_has_role(a.oid, r.oid, 'MEMBER WITH ADMIN OPTION') GROUP BY a.rolname, is_member`,
    advice: 'Omit any role that the grantee should not manage.',
  },
  {
    id: 'aclitem',
    since: ['16.0'],
    methods: pgUpgrade,
    kind: 'blocker',
    effect: 'stores aclitem in another format, so pg_upgrade rejects these columns',
    query: columnsOfType("oid = 'aclitem'::regtype"),
  },
  {
    id: 'bound-cursors',
    since: ['16.0'],
    kind: 'task',
    effect:
      'no longer names a bound cursor after its variable, which affects callers of these functions that fetch by that name',
    query: `${functionsMatching('\\mcursor\\s*(\\(|for\\M|is\\M)')} AND prorettype = 'refcursor'::regtype`,
    advice: 'Assign the name to the cursor variable before OPEN.',
  },
  removedSettings(16, 'force_parallel_mode'),
  removedFeature(
    16,
    'promote_trigger_file',
    'creating a trigger file does not promote a replica',
    'Make your failover scripts and procedures use pg_promote() or pg_ctl promote, and remove the setting.',
  ),
  removedFeature(
    16,
    'vacuum_defer_cleanup_age',
    'vacuum can cancel more queries on replicas',
    'Enable hot_standby_feedback on the replicas that serve queries, and remove the setting.',
  ),
  removedFeature(
    17,
    'old_snapshot_threshold',
    'a long transaction keeps vacuum from removing rows',
    'Limit such transactions with statement_timeout and idle_in_transaction_session_timeout, and remove the setting.',
  ),
  {
    id: 'removed-extension',
    since: ['17.0'],
    methods: ['in-place'],
    kind: 'blocker',
    code: 'PG_UPGRADE_SOURCE',
    effect: 'no longer has these extensions',
    query: extensionsNamed('adminpack old_snapshot'),
    advice: 'These extensions store no data.',
  },
  removedNames(
    17,
    'checkpoints_timed|checkpoints_req|buffers_checkpoint|buffers_backend|colliculocale|daticulocale|max_dead_tuples|num_dead_tuples',
  ),
  {
    id: 'unlogged-partitioned',
    since: ['18.0'],
    kind: 'task',
    isForApplications: true,
    effect: 'no longer creates partitioned tables as UNLOGGED, so it marks these tables as logged',
    query: "SELECT oid::regclass::text, NULL FROM pg_class WHERE relkind = 'p' AND relpersistence = 'u'",
    advice:
      'Their partitions remain unlogged. Remove UNLOGGED from any script that creates the parent tables.',
  },
  {
    id: 'restrict-error-code',
    since: ['18.0'],
    kind: 'task',
    isForApplications: true,
    effect: 'reports a violation of these RESTRICT foreign keys with SQLSTATE 23001 instead of 23503',
    query:
      "SELECT conname, NULL FROM pg_constraint WHERE 'r' IN (confdeltype, confupdtype) AND conparentid = 0",
    advice: 'Make applications that handle the previous code also handle the new one.',
  },
  {
    id: 'inherited-not-null',
    since: ['18.0'],
    kind: 'blocker',
    code: 'PG_INHERITED_NOT_NULL',
    effect: 'does not let these inherited columns be nullable, because they are NOT NULL in the parent table',
    query: `SELECT DISTINCT ${columnName}, format('ALTER TABLE %s ALTER %I SET NOT NULL', c.oid::regclass, a.attname)
      FROM ${storedColumns} AND NOT a.attnotnull JOIN pg_inherits i ON i.inhrelid = c.oid
      JOIN pg_attribute p ON p.attrelid = i.inhparent AND p.attname = a.attname AND p.attnotnull`,
    advice: 'Alternatively, drop the constraint from the parent table.',
  },
  // The notes of version 19 omit its change, which the results of `show_trgm` and `to_tsvector` reveal.
  {
    id: 'text-search-indexes',
    since: ['18.0'],
    repeatedIn: ['19.0'],
    kind: 'stale-index',
    effect:
      "splits words and folds case with the database's locale provider, so these trigram and full text indexes would miss rows",
    ...rebuild(
      `${localeProvider} <> 'c' AND (${usesOperatorClass('_trgm_ops$')} OR ${callsFunction('tsvector|tsquery|ts_match|trgm')})`,
    ),
  },
  {
    id: 'text-search-columns',
    since: ['18.0'],
    repeatedIn: ['19.0'],
    kind: 'risk',
    effect:
      "splits words and folds case with the database's locale provider, so searches can miss non-ASCII words that are stored in these tsvector columns",
    query: `SELECT ${columnName}, CASE WHEN c.relkind = 'm' THEN 'REFRESH MATERIALIZED VIEW ' || c.oid::regclass
        WHEN a.attgenerated = 's' THEN format('ALTER TABLE %s ALTER %I SET EXPRESSION AS (%s)', c.oid::regclass, a.attname, pg_get_expr(adbin, adrelid)) END
      FROM ${storedColumns} LEFT JOIN pg_attrdef ON adrelid = c.oid AND adnum = a.attnum
     WHERE a.atttypid = 'tsvector'::regtype AND ${localeProvider} <> 'c'`,
    advice: 'Recompute any values that a trigger or an application writes.',
  },
  {
    id: 'unicode',
    since: ['18.0'],
    repeatedIn: ['19.0'],
    kind: 'stale-index',
    effect: 'has newer Unicode tables, on which these indexes depend',
    ...rebuild(`${callsFunction('\\m(is_)?normalized?\\M|unicode_assigned')} OR (
    ${callsFunction('\\m(lower|upper|initcap|casefold)\\M|regex|icn?like')} AND (${localeProvider} = 'b' OR EXISTS (
      SELECT FROM pg_collation l WHERE collprovider = 'b' AND concat(i.indexprs, i.indpred) ~ (':inputcollid ' || l.oid || ' '))))`),
  },
  {
    id: 'ltree-indexes',
    since: ['18.2'],
    kind: 'stale-index',
    effect: 'folds the case of ltree labels differently, so these indexes would miss rows',
    ...rebuild(`${usesOperatorClass('ltree_ops$')}
      AND (${localeProvider} <> 'c' OR pg_encoding_max_length(pg_char_to_encoding(getdatabaseencoding())) > 1)`),
  },
  {
    id: 'radius',
    since: ['19.0'],
    methods: pgUpgrade,
    scope: 'node',
    kind: 'blocker',
    effect: 'does not start with RADIUS authentication, which these lines of pg_hba.conf use',
    query: "SELECT line_number, NULL FROM pg_hba_file_rules WHERE auth_method = 'radius'",
    advice: 'Use another authentication method, such as pam or ldap.',
  },
  {
    id: 'standard-conforming-strings',
    since: ['19.0'],
    scope: 'cluster',
    kind: 'blocker',
    effect: 'does not let standard_conforming_strings be off',
    query: `${roleSettings('standard_conforming_strings=(of|[fn0])')} UNION ALL
      SELECT sourcefile, NULL FROM pg_file_settings WHERE applied AND name ~* '^standard_conforming_strings$' AND setting ~* '^(of|[fn0])'`,
    advice: "Before you remove the setting, make applications write backslash escapes as E'…'.",
  },
  removedSettings(19, 'escape_string_warning'),
  {
    id: 'line-breaks-in-names',
    since: ['19.0'],
    scope: 'cluster',
    kind: 'blocker',
    effect: 'rejects the line breaks in these names of databases, roles or tablespaces',
    query: `SELECT to_json(name)::text, NULL FROM (SELECT datname FROM pg_database UNION SELECT rolname FROM pg_roles
      UNION SELECT spcname FROM pg_tablespace) o (name) WHERE name ~ '[\\r\\n]'`,
    advice: 'Rename them.',
  },
  {
    id: 'btree-gist-inet',
    since: ['19.0'],
    methods: pgUpgrade,
    kind: 'blocker',
    effect:
      "has replaced btree_gist's operator classes for inet and cidr, so pg_upgrade rejects these indexes",
    query: `SELECT c.oid::regclass::text, NULL FROM ${indexesWhere(usesOperatorClass('^gist_(inet|cidr)_ops$'))}`,
    advice: 'Recreate each index or exclusion constraint with the operator class inet_ops.',
  },
  {
    id: 'mule-internal',
    since: ['19.0'],
    scope: 'cluster',
    kind: 'blocker',
    effect: 'no longer has the encoding MULE_INTERNAL of these databases',
    query: "SELECT datname, NULL FROM pg_database WHERE pg_encoding_to_char(encoding) = 'MULE_INTERNAL'",
    advice: 'Dump each database, and restore it with another encoding.',
  },
  {
    id: 'lock-table',
    since: ['19.0'],
    scope: 'cluster',
    kind: 'task',
    effect: 'needs twice the previous value of this setting for the same number of locks',
    query:
      "SELECT name || ' = ' || setting, NULL FROM pg_settings WHERE name = 'max_locks_per_transaction' AND source <> 'default'",
    advice:
      'Unless you have already done so, double the setting on every node, and run rollgate restart FILE.',
  },
  {
    id: 'json-array',
    since: ['19.0'],
    kind: 'task',
    effect:
      'returns [] instead of NULL from json_array() for a query without rows, which these functions may rely on',
    query: functionsMatching('\\mjson_array\\s*\\(\\s*(select|with)'),
    advice: 'Check how their callers handle an empty result.',
  },
  {
    id: 'md5-warnings',
    since: ['19.0'],
    scope: 'cluster',
    kind: 'task',
    effect: 'logs a warning, and sends it to the client, at each MD5 login of these roles',
    query: "SELECT rolname, NULL FROM pg_authid WHERE rolcanlogin AND rolpassword ^@ 'md5'",
    advice: 'Set their passwords again with SCRAM, or turn md5_password_warnings off.',
  },
  removedNames(19, 'sync_error_count'),

  // Minor releases.
  {
    id: 'self-referencing-partitions',
    since: may2025,
    methods: ['rolling'],
    kind: 'task',
    effect: 'fixes a fault that can have left these self-referencing foreign keys partly unenforced',
    query: `SELECT conname, format('ALTER TABLE %s DROP CONSTRAINT %I, ADD CONSTRAINT %2$I %s', conrelid::regclass, conname, pg_get_constraintdef(k.oid))
      FROM pg_constraint k JOIN pg_partitioned_table ON partrelid = conrelid WHERE confrelid = conrelid AND conparentid = 0`,
  },
  {
    id: 'brin-bloom',
    since: may2025,
    kind: 'task',
    effect: 'fixes a fault that can have corrupted these BRIN bloom indexes',
    ...rebuild(usesOperatorClass('_bloom_ops$')),
  },
  {
    id: 'output-plugins',
    since: august2026,
    methods: ['rolling'],
    scope: 'node',
    kind: 'risk',
    effect:
      'decodes only with the plugins in output_plugin_libraries, so the consumers of these slots stop until you set it',
    query: `SELECT string_agg(slot_name, ', '), 'ALTER SYSTEM SET output_plugin_libraries = pgoutput, test_decoding, ' || string_agg(DISTINCT quote_ident(plugin), ', ')
      FROM pg_replication_slots WHERE plugin NOT IN ('pgoutput', 'test_decoding')
      HAVING bool_or(plugin <> ALL (regexp_split_to_array(translate(coalesce(current_setting('output_plugin_libraries', true), ''), '" ', ''), ',')))`,
    advice:
      'Do this on each node as soon as it is upgraded, and reload its configuration. The previous release does not start with this setting, so reset it before a rollback.',
  },
  {
    id: 'pgcrypto-ciphers',
    since: august2026,
    kind: 'task',
    effect:
      'no longer decrypts PGP messages that this extension wrote with a cipher that OpenSSL had disabled',
    query: "SELECT extname, NULL FROM pg_extension WHERE extname = 'pgcrypto'",
    advice:
      'If applications set cipher-algo to bf, cast5, twofish or 3des, decrypt their messages with ignore-cipher-failure=1, and encrypt them again.',
  },
  {
    id: 'btree-gist-nan',
    since: august2026,
    kind: 'task',
    effect: 'fixes the order of NaN and of bit strings in these btree_gist indexes',
    ...rebuild(usesOperatorClass('^gist_(float[48]|v?bit)_ops$')),
  },
  {
    id: 'gin-row-counts',
    since: ['18.6'],
    methods: ['rolling'],
    kind: 'task',
    effect:
      'fixes a fault that gave these tables an impossible row count, which keeps autovacuum from processing them',
    query: `SELECT oid::regclass::text, 'ANALYZE ' || oid::regclass FROM pg_class
      WHERE relkind IN ('r', 'm') AND reltuples > 2000 * (relpages + 1.0)`,
  },
  {
    id: 'trigram-and-bpchar',
    since: november2026,
    kind: 'task',
    effect: 'fixes faults that can have corrupted these GiST trigram indexes and B-tree indexes on bpchar',
    ...rebuild(`${usesOperatorClass('^gist_trgm_ops$')} OR (c.relam = 403 AND EXISTS (
      SELECT FROM pg_attribute WHERE attrelid = c.oid AND atttypid = 'bpchar'::regtype AND atttypmod = -1))`),
  },
  {
    id: 'not-null-no-inherit',
    since: ['18.7'],
    methods: ['rolling'],
    kind: 'task',
    effect: 'fixes a fault that has left these NOT NULL constraints unenforced in partitions',
    query: `SELECT conname, format('ALTER TABLE %s ALTER CONSTRAINT %I INHERIT', conrelid::regclass, conname)
      FROM pg_constraint JOIN pg_partitioned_table ON partrelid = conrelid WHERE contype = 'n' AND connoinherit`,
    advice: 'Remove any null values from the partitions first.',
  },
  {
    id: 'incremental-backups',
    since: november2026,
    methods: ['rolling'],
    scope: 'cluster',
    kind: 'task',
    effect: 'fixes faults that can have corrupted the incremental backups that this setting enables',
    query: "SELECT name, NULL FROM pg_settings WHERE name = 'summarize_wal' AND setting = 'on'",
    advice: 'Take a new full backup.',
  },
];
