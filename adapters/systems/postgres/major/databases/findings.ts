import { escapeIdentifier } from 'pg';
import { listed, type Obstacle, type Pair } from '../../../../../core/index.js';
import { databaseOf, migratedDatabases } from './scope.js';

export const qualifiedTable = ({ source }: Pick<Pair, 'source'>, table: string): string =>
  migratedDatabases(source).length === 1 ? table : `${escapeIdentifier(databaseOf(source))}.${table}`;

/** Reverses {@link qualifiedTable}. */
export function splitTable(name: string): { database: string | undefined; table: string } {
  const [, database, table = name] = /^"((?:[^"]|"")+)"\.("(?:[^"]|"")+"\."(?:[^"]|"")+")$/.exec(name) ?? [];
  return { database: database?.replaceAll('""', '"'), table };
}

/** These blockers concern the whole server, or name their database themselves. */
const serverCodes = new Set([
  'PG_DESTINATION_NOT_EMPTY',
  'PG_FOREIGN_SLOTS',
  'PG_DESTINATION_OPEN',
  'PG_HOST_RULES',
  'PG_LOCALE',
  'PG_NEW_SUPERUSERS',
  'PG_NO_ARCHIVE',
  'PG_NO_ROOM',
  'PG_ORIGINS',
  'PG_OTHER_DATABASES',
  'PG_PREPARED_TRANSACTIONS',
  'PG_ROLES_DIFFER',
  'PG_SAME_ARCHIVE',
  'PG_SAME_CLUSTER',
  'PG_SETTINGS_DIFFER',
  'PG_SLOT_LIMIT',
  'PG_SOURCE_MINOR',
  'PG_SUBSCRIBER',
  'PG_SYNCHRONOUS_RULE',
  'PG_SYNCHRONOUS_STANDBYS',
  'PG_TLS_AUTHORITY',
  'PG_WAL_LEVEL',
]);

/** `found` has one list for each database. */
function group<T>({ source }: Pair, found: readonly (readonly T[])[]) {
  const groups = new Map<string, { finding: T; names: string[] }>();
  for (const [index, name] of migratedDatabases(source).entries()) {
    for (const finding of found[index] ?? []) {
      const key = JSON.stringify(finding);
      groups.set(key, { finding, names: [...(groups.get(key)?.names ?? []), name] });
    }
  }
  return [...groups.values()];
}

const labelOf = (names: readonly string[]): string =>
  `${names.length === 1 ? 'database' : 'databases'} ${listed(names)}`;

export function mergeObstacles(pair: Pair, found: readonly (readonly Obstacle[])[]): Obstacle[] {
  if (found.length === 1) return found.flat();
  return group(pair, found).map(({ finding, names }) =>
    serverCodes.has(finding.code)
      ? finding
      : {
          ...finding,
          message: `${labelOf(names)}: ${finding.message}`,
          remedy: `For ${labelOf(names)}: ${finding.remedy}`,
        },
  );
}

/** A message that applies to every database, such as one about a role, appears once and names none. */
export function mergeMessages(pair: Pair, found: readonly (readonly string[])[]): string[] {
  if (found.length === 1) return found.flat();
  return group(pair, found).map(({ finding, names }) =>
    names.length === found.length ? finding : `${labelOf(names)}: ${finding}`,
  );
}
