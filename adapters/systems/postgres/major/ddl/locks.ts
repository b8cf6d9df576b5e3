import { escapeLiteral } from 'pg';
import { reject } from './routines.js';

/*
 * Limits how long a command that the DDL guard will reject can block the application. The guard decides when a
 * command ends, after it has queued for its locks and has scanned the table. When it starts, only its text is
 * known. The text never makes the guard accept a command, so these patterns can be incomplete.
 */

const name = String.raw`("[^"]+"|[a-z_][a-z_0-9]*)(?=[\s(;,.]|"\n)`;
/** Captures the schema and the table. */
const table = String.raw`(?:ONLY\s+)?(?!ONLY\s)(?:${name}\.)?${name}`;
const alterTable = (action: string): string =>
  String.raw`ALTER\s+TABLE\s+(?:IF\s+EXISTS\s+)?${table}\s+${action.replaceAll(' ', String.raw`\s+`)}`;

const captured = (group: number): string => `(parse_ident(m[${group}]))[1]::name`;
const column = `SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = ${captured(3)}`;
const constraint = `SELECT FROM pg_constraint WHERE conrelid = c.oid`;

/** The commands that can read a whole table (`c`), each with the condition under which it changes that table. */
const alterations: readonly (readonly [action: string, isChange: string])[] = [
  // This also matches constraints without a name, because no column is named CHECK, UNIQUE or FOREIGN.
  [
    String.raw`ADD (?:COLUMN )?(?:IF NOT EXISTS )?(?!(?:COLUMN|CONSTRAINT|IF|NOT|PRIMARY)\y)${name}`,
    `NOT EXISTS (${column})`,
  ],
  [`ADD CONSTRAINT ${name}`, `NOT EXISTS (${constraint} AND conname = ${captured(3)})`],
  ['ADD PRIMARY KEY', `NOT EXISTS (${constraint} AND contype = 'p')`],
  [`ALTER (?:COLUMN )?${name} SET NOT NULL`, `EXISTS (${column} AND NOT attnotnull)`],
  [
    `SET TABLESPACE ${name}`,
    `EXISTS (SELECT FROM pg_tablespace t, pg_database WHERE datname = current_database() AND spcname = ${captured(3)}
                AND t.oid <> coalesce(nullif(c.reltablespace, 0), dattablespace))`,
  ],
];

const createIndex = String.raw`CREATE\s+(?:UNIQUE\s+)?INDEX\s+(?:IF\s+NOT\s+EXISTS\s+)?(?:${name}\s+)?ON\s+${table}(?!\s*\.)`;
const isNewIndex = `NOT EXISTS (SELECT FROM pg_class WHERE relname = ${captured(1)} AND relnamespace = c.relnamespace)`;

const columnNames = (relation: string): string =>
  `ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = ${relation} AND attnum > 0 AND NOT attisdropped ORDER BY 1)`;

/** Matches a superset of the tables that may change. The client's role cannot read the baseline. */
const mayChange = `(c.relpersistence = 't' OR EXISTS (
  SELECT FROM pg_partitioned_table JOIN pg_class root ON root.oid = partrelid AND NOT root.relispartition
   WHERE partrelid <> c.oid AND ${columnNames('partrelid')} = ${columnNames('c.oid')}))`;

/** The client's `search_path` is unknown, so the condition must hold for every table that the name can mean. */
const rejectMatch = (pattern: string, schemaGroup: number, isChange: string): string => `
  m := regexp_match(command, ${escapeLiteral(String.raw`^\s*(?:BEGIN\s*;\s*)?${pattern}`)}, 'i');
  IF m IS NOT NULL THEN
    IF (SELECT bool_and(${isChange} AND NOT ${mayChange}) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
         WHERE c.relname = ${captured(schemaGroup + 1)} AND n.nspname = coalesce(${captured(schemaGroup)}, n.nspname)
           AND NOT pg_is_other_temp_schema(n.oid)) THEN
      ${reject('The command would change table %.', `concat_ws('.', m[${schemaGroup}], m[${schemaGroup + 1}])`)}
    END IF;
  END IF;`;

/** In a function, the second entry of the call stack quotes the command. */
const nestedCommand = String.raw`^[^\n]*\n[^\n"\u00ab\u00bb]*["\u00ab\u00bb](.*)`;
const comment = String.raw`--[^\n\r]*|/\*(?:[^*]|\*+[^*/])*\*+/`;

/** This setting is `on` while `lock_timeout` has the guard's value. */
const limitedSetting = 'rollgate.limits_lock_wait';

/** Longer than a default write pause, and than the default `deadlock_timeout`, after which autovacuum yields. */
const lockTimeout = '2s';

/**
 * PL/pgSQL for `ddl_command_start`. It rejects an evident change, and gives other commands a lock timeout unless the
 * session has one. Queries are exempt, as is partition maintenance, which must outwait the copy and the validation.
 */
export const limitLocking = `
  DECLARE command text; m text[];
  BEGIN
    GET DIAGNOSTICS stack = PG_CONTEXT;
    command := coalesce(substring(stack FROM ${escapeLiteral(nestedCommand)}), current_query());
    IF current_setting('lock_timeout') = '0' AND tg_tag NOT IN ('CREATE TABLE', 'DROP TABLE', 'CREATE TABLE AS', 'SELECT INTO')
       AND command !~* '(AT|DE)TACH[[:space:]]+PARTITION' THEN
      PERFORM set_config('lock_timeout', '${lockTimeout}', true), set_config('${limitedSetting}', 'on', true);
    END IF;
    command := regexp_replace(left(command || ' ', 4000), ${escapeLiteral(comment)}, ' ', 'g');
    IF tg_tag = 'CREATE INDEX' THEN ${rejectMatch(createIndex, 2, isNewIndex)}
    ELSIF tg_tag = 'ALTER TABLE' AND command ~* ${escapeLiteral(String.raw`\s(ADD|SET)\s`)} THEN
      ${alterations.map(([action, isChange]) => rejectMatch(alterTable(action), 1, isChange)).join('')}
    END IF;
  END;`;

/** PL/pgSQL that restores `lock_timeout` once the command has its locks. */
export const restoreLockTimeout = `
  IF current_setting('${limitedSetting}', true) = 'on' THEN
    PERFORM set_config('lock_timeout', '0', true), set_config('${limitedSetting}', 'off', true);
  END IF;`;
