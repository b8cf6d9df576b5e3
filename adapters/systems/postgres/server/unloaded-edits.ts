import type { ClientBase } from 'pg';
import { posix } from 'node:path';
import { canonicalWord, displayValue } from './setting-values.js';

interface Entry {
  readonly name: string;
  readonly current: string;
  /** `null` if the entry was removed. */
  readonly configured: string | null;
  readonly type: string;
  readonly unit: string | null;
}

/** The entries that were added, removed or moved, or whose file is newer than the last reload. */
const statement = `
  WITH files AS (SELECT DISTINCT ON (1) lower(name) AS name, setting, sourcefile, sourceline FROM pg_file_settings ORDER BY 1, seqno DESC)
  SELECT lower(s.name) AS name, s.setting AS current, f.setting AS configured, s.vartype AS type, s.unit
    FROM pg_settings s LEFT JOIN files f ON f.name = lower(s.name)
   WHERE s.context NOT IN ('internal', 'postmaster') AND s.source IN ('default', 'configuration file') AND s.setting <> '(disabled)'
     AND ((s.sourcefile, s.sourceline) IS DISTINCT FROM (f.sourcefile, f.sourceline)
          OR (pg_stat_file(f.sourcefile, true)).modification > pg_conf_load_time())`;

/** Returns the settings that a reload would change, and that a restart therefore changes too. */
export async function readUnloadedEdits(client: ClientBase): Promise<string[]> {
  const { rows } = await client.query<Entry>(statement);
  return rows.filter((entry) => !isApplied(entry)).map(({ name }) => name);
}

/** Enum values that the server accepts, but displays under another name. */
const aliases = ['on=pglz', 'on=md5', 'debug=debug2'];

function isApplied({ name, current, configured, type, unit }: Entry): boolean {
  if (configured === null) return false;
  if (type === 'enum' && aliases.includes(`${canonical(configured)}=${current}`)) return true;
  // For 0, the server displays the default of the operating system.
  if (name.startsWith('tcp_keepalives_') && configured === '0') return true;
  if (name === 'log_directory') return posix.relative(configured, current) === '';
  // An entry can set only the format or only the field order.
  if (name === 'datestyle')
    return canonical(configured)
      .split(',')
      .every((part) => canonical(current).split(',').includes(part));
  if (type !== 'integer' && type !== 'real') return canonical(configured) === canonical(current);
  return displayValue(name, { type, unit }, configured) === displayValue(name, { type, unit }, current);
}

const canonical = (text: string): string => canonicalWord(text.replaceAll(' ', ''));
