import { escapeLiteral } from 'pg';
import { bookkeeping } from '../../server/objects.js';

export const journalTable = `${bookkeeping}.ddl_journal`;
export const baselineTable = `${bookkeeping}.ddl_baseline`;
export const privilegesTable = `${bookkeeping}.ddl_privileges`;

/** The fact that is `"open"` until the cleanup. It is rewritten whenever the journal is locked. */
export const journalFact = 'ddl-journal';

/**
 * The fact that maps the OIDs of the other cluster's roles to the local ones. A role is not renamed in commit order,
 * so its name in a journal entry can be older or newer than its name on the receiver.
 */
export const roleIdsFact = 'role-ids';

/**
 * The settings of the routines that are entry points. They make deparsed text independent of the session and
 * of the keywords of a version, and let the routines call each other by unqualified names.
 */
export const entrySettings = `SET search_path = pg_catalog, ${bookkeeping}, pg_temp SET quote_all_identifiers = on
  SET DateStyle = ISO SET IntervalStyle = postgres SET TimeZone = 'UTC' SET extra_float_digits = 1 SET bytea_output = hex
  SET lc_monetary = 'C' SET standard_conforming_strings = on SET array_nulls = on SET xmloption = content
  SET transform_null_equals = off SET jit = off SET plan_cache_mode = force_generic_plan`;

export const routine = (header: string, body: string): string =>
  `CREATE FUNCTION ${bookkeeping}.${header} LANGUAGE plpgsql AS ${escapeLiteral(body)};`;

/** Escapes SQL text for a journal entry with roles, which is a `format` string whose arguments are those roles. */
export const formatEscaped = (text: string): string => `replace((${text})::text, '%', '%%')`;

/** The private SQLSTATE with which a routine rejects a command. The guard reports its message as the detail. */
export const rejectedState = 'RG001';

/** Each `%` in `reason` stands for one of `values`. */
export const reject = (reason: string, ...values: string[]): string =>
  `RAISE ${[escapeLiteral(reason), ...values].join(', ')} USING ERRCODE = '${rejectedState}';`;

/**
 * Returns SQL that lets only superusers change a table, regardless of default privileges and of
 * `pg_write_all_data`.
 */
export const restrictToSuperusers = (table: string): string => `
  SELECT ${bookkeeping}.reset_privileges('${table}');
  CREATE TRIGGER require_superuser BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON ${table}
    EXECUTE FUNCTION ${bookkeeping}.require_superuser();
  ALTER TABLE ${table} ENABLE ALWAYS TRIGGER require_superuser;`;

export const requireSuperuser = routine(
  'require_superuser() RETURNS trigger SET search_path = pg_catalog, pg_temp',
  `BEGIN
     IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN RETURN NULL; END IF;
     RAISE insufficient_privilege USING MESSAGE = format('permission denied for table %s', tg_table_name);
   END`,
);
