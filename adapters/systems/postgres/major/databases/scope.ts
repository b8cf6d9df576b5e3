import { createHash } from 'node:crypto';
import { type ClusterSpec, type Pair, RollgateError } from '../../../../../core/index.js';
import { rollgateSlots } from '../../server/objects.js';
import { type Server, serverOf } from '../../server/primary.js';
import { inDatabase, type Sessions, settingsOf } from '../../server/sessions.js';

/*
 * Attaches the list of all migrated databases to the `ClusterSpec` of one. An additional database has the
 * same name on both clusters.
 */

interface ScopedCluster extends ClusterSpec {
  readonly migrated?: readonly [main: string, ...additional: string[]];
}

export const databaseOf = (cluster: ClusterSpec): string => settingsOf(cluster).database;

/** The main database comes first. */
export const migratedDatabases = (cluster: ScopedCluster): readonly [string, ...string[]] =>
  cluster.migrated ?? [databaseOf(cluster)];

export const isAdditional = (cluster: ClusterSpec): boolean =>
  databaseOf(cluster) !== migratedDatabases(cluster)[0];

export const withAdditional = (cluster: ClusterSpec, names: readonly string[]): ScopedCluster =>
  names.length === 0 ? cluster : { ...cluster, migrated: [databaseOf(cluster), ...names] };

export type PerDatabase<T> = readonly [main: T, ...additional: T[]];

export function pairsFor(pair: Pair, additional: readonly string[]): PerDatabase<Pair> {
  const source = withAdditional(pair.source, additional);
  const destination = withAdditional(pair.destination, additional);
  return [
    { source, destination },
    ...additional.map((name) => ({
      source: inDatabase(source, name),
      destination: inDatabase(destination, name),
    })),
  ];
}

export const serverIn = (sessions: Sessions, { cluster, node }: Server, database: string): Server =>
  serverOf(sessions, inDatabase(cluster, database), node);

export function everyDatabase(sessions: Sessions, server: Server): PerDatabase<Server> {
  const [main, ...additional] = migratedDatabases(server.cluster);
  return [serverIn(sessions, server, main), ...additional.map((name) => serverIn(sessions, server, name))];
}

/**
 * Unlike publications and subscriptions, slots share one namespace on a server, and their names allow few
 * characters.
 */
export const slotName = (cluster: ClusterSpec, base: string): string =>
  isAdditional(cluster)
    ? `${base}_${createHash('sha256').update(databaseOf(cluster)).digest('hex').slice(0, 12)}`
    : base;

export const slotNames = (cluster: ClusterSpec, bases: readonly string[] = rollgateSlots): string[] =>
  migratedDatabases(cluster).flatMap((name) =>
    bases.map((base) => slotName(inDatabase(cluster, name), base)),
  );

/** Combines the snapshots of all databases into one `Cut` or `ExportCut`. */
export const withParts = <T>([main, ...additional]: PerDatabase<T>): T =>
  additional.length === 0 ? main : { ...main, additional };

/** Reverses {@link withParts} for the database at `index`. */
export function partOf<T extends { readonly additional?: readonly T[] }>(whole: T, index: number): T {
  const part = index === 0 ? whole : whole.additional?.[index - 1];
  if (part) return part;
  throw new RollgateError('CUT_LOST', 'the snapshots do not cover all migrated databases', sameReleaseRemedy);
}

export const sameReleaseRemedy = 'Make sure that all workers run the same release of rollgate, then retry.';
