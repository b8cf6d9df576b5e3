import { type ClusterSpec, type Pair, RollgateError } from '../../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { databaseOf, migratedDatabases, type PerDatabase } from './scope.js';

/* Runs code for one database in each migrated database, and adds the database's name to its errors. */

type Scoped = Pair | Server | { readonly sender: Server };

const clusterOf = (item: Scoped): ClusterSpec =>
  'source' in item ? item.source : 'sender' in item ? item.sender.cluster : item.cluster;

export function withDatabaseName(item: Scoped, message: string): string {
  const cluster = clusterOf(item);
  return migratedDatabases(cluster).length === 1 ? message : `database ${databaseOf(cluster)}: ${message}`;
}

export async function namingDatabase<T>(item: Scoped, operation: Promise<T>): Promise<T> {
  try {
    return await operation;
  } catch (error) {
    if (error instanceof RollgateError) error.message = withDatabaseName(item, error.message);
    throw error;
  }
}

/** The results are nonempty if the items are. TypeScript cannot infer this from a loop or `map`, hence the casts. */
type Results<Items, T> = Items extends PerDatabase<unknown> ? PerDatabase<T> : readonly T[];

export async function sequentially<Items extends readonly Scoped[], T>(
  items: Items,
  body: (item: Items[number], index: number) => Promise<T>,
): Promise<Results<Items, T>> {
  const results: T[] = [];
  for (const [index, item] of items.entries()) results.push(await namingDatabase(item, body(item, index)));
  return results as readonly T[] as Results<Items, T>;
}

/** Waits for all calls even if one fails, so that none is still running when the caller reverts them. */
export async function concurrently<Items extends readonly Scoped[], T>(
  items: Items,
  body: (item: Items[number], index: number) => Promise<T>,
): Promise<Results<Items, T>> {
  const calls = items.map((item, index) => namingDatabase(item, body(item, index)));
  await Promise.allSettled(calls);
  return (await Promise.all(calls)) as readonly T[] as Results<Items, T>;
}
