import {
  known,
  type MigrationFacet,
  opposite,
  type Pair,
  RollgateError,
  senderOf,
  type StreamView,
  unknown,
  valueOf,
} from '../../../../../core/index.js';
import { isUnreachable, locatePrimary } from '../../server/primary.js';
import type { Sessions } from '../../server/sessions.js';
import { hasBookkeeping } from '../bookkeeping.js';
import { revertActivations } from '../cutover/additional-databases.js';
import { pairPrimaries } from '../servers.js';
import { concurrently, namingDatabase, sequentially, withDatabaseName } from './each.js';
import { mergeMessages, mergeObstacles, qualifiedTable, splitTable } from './findings.js';
import {
  migratedPairs,
  newDatabaseObstacles,
  recordDatabases,
  requireDatabases,
  missingDatabases,
  recordedDatabases,
} from './record.js';
import { databaseOf, pairsFor, partOf, type PerDatabase, sameReleaseRemedy, withParts } from './scope.js';
import { createDatabases } from './target.js';

/**
 * Applies the operations that `one` implements for a single database to all migrated databases. The remaining
 * operations, such as the cutover and the cleanup, order their steps across the databases themselves.
 */
export function forAllDatabases(sessions: Sessions, one: MigrationFacet): MigrationFacet {
  const inEach = async <T>(pair: Pair, body: (database: Pair, index: number) => Promise<T>) =>
    sequentially(await migratedPairs(sessions, pair), body);

  /** Runs `body` with the database of a table, that database's part of `cut`, and the table's name there. */
  async function forTable<C extends { readonly additional?: readonly C[] }, T>(
    pair: Pair,
    cut: C,
    name: string,
    body: (database: Pair, part: C, table: string) => Promise<T>,
  ): Promise<T> {
    const { database, table } = splitTable(name);
    // Release 0.1 lists only the tables of the main database.
    if (database === undefined && cut.additional)
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `table ${name} was listed without its database`,
        sameReleaseRemedy,
      );
    if (database === undefined) return body(pair, cut, name);
    for (const [index, candidate] of (await migratedPairs(sessions, pair)).entries()) {
      if (databaseOf(candidate.source) === database)
        return namingDatabase(candidate, body(candidate, partOf(cut, index), table));
    }
    const remedy = 'Roll back and start the upgrade again.';
    throw new RollgateError('SYSTEM_REFUSED', `database ${database} is not part of this upgrade`, remedy);
  }

  /** Runs `body` once for each database with its tables, and merges the results under the given names. */
  async function forTables<C extends { readonly additional?: readonly C[] }, T>(
    pair: Pair,
    cut: C,
    names: readonly string[],
    body: (database: Pair, part: C, tables: string[]) => Promise<ReadonlyMap<string, T>> | undefined,
  ): Promise<Map<string, T>> {
    const results = new Map<string, T>();
    await inEach(pair, async (p, index) => {
      const tables = names
        .map((name) => splitTable(name).table)
        .filter((table, i) => qualifiedTable(p, table) === names[i]);
      if (tables.length === 0) return;
      for (const [table, result] of (await body(p, partOf(cut, index), tables)) ?? [])
        results.set(qualifiedTable(p, table), result);
    });
    return results;
  }

  return {
    ...one,
    async prepare(pair, ctx, databases) {
      const [main, ...additional] = pairsFor(pair, databases ?? []);
      await one.prepare(main, ctx);
      if (!databases) return;
      const servers = await pairPrimaries(sessions, main);
      await requireDatabases(servers.source, databases);
      await recordDatabases(servers.source, 'source', databases);
      await recordDatabases(servers.destination, 'destination', databases);
      await createDatabases(sessions, servers, databases, ctx);
      await sequentially(additional, (database) => one.prepare(database, ctx));
    },
    async obstacles(pair, direction, ctx) {
      const pairs = await migratedPairs(sessions, pair);
      const found = mergeObstacles(
        pairs[0],
        await sequentially(pairs, (p) => one.obstacles(p, direction, ctx)),
      );
      const { node, withClient } = await locatePrimary(sessions, pair[senderOf(direction)]);
      const created = await withClient(async (client) =>
        (await hasBookkeeping(client)) ? newDatabaseObstacles(client, node) : [],
      );
      return [
        ...created,
        ...found.filter(({ code }) => created.length === 0 || code !== 'PG_OTHER_DATABASES'),
      ];
    },
    exportAt: async (pair, ctx) => withParts(await inEach(pair, (p) => one.exportAt(p, ctx))),
    async tables(pair, side, direction, ctx, cut) {
      const lists = await inEach(pair, async (p, index) =>
        (await one.tables(p, side, direction, ctx, cut && partOf(cut, index))).map((size) => ({
          ...size,
          table: qualifiedTable(p, size.table),
        })),
      );
      return lists.flat();
    },
    async createSchema(pair, ctx) {
      await inEach(pair, (p) => one.createSchema(p, ctx));
    },
    copyRange: (pair, cut, range, ctx) =>
      forTable(pair, cut, range.table, (p, part, table) => one.copyRange(p, part, { ...range, table }, ctx)),
    copySmallTables: (pair, cut, names, ctx) =>
      forTables(pair, cut, names, (p, part, tables) => one.copySmallTables?.(p, part, tables, ctx)),
    async finishSchema(pair, ctx) {
      await inEach(pair, (p) => one.finishSchema(p, ctx));
    },
    async startStream(pair, direction, options, ctx) {
      const pairs = await migratedPairs(sessions, pair);
      // After an interrupted cutover, additional databases of the inactive cluster can appear to be active.
      if (pairs.length > 1) {
        const sender = await locatePrimary(sessions, pairs[0][senderOf(direction)]);
        await revertActivations(sessions, sender, opposite(direction));
      }
      await sequentially(pairs, (p) => one.startStream(p, direction, options, ctx));
    },
    async stream(pair, direction, ctx) {
      let pairs: PerDatabase<Pair>;
      try {
        pairs = await migratedPairs(sessions, pair, senderOf(direction));
      } catch (error) {
        if (!isUnreachable(error)) throw error;
        return { flowing: unknown(error.message), lag: unknown(error.message) };
      }
      return slowestStream(
        await concurrently(pairs, async (p) => named(p, await one.stream(p, direction, ctx))),
      );
    },
    synchronousRequest: async (pair, direction, ctx) =>
      one.synchronousRequest((await migratedPairs(sessions, pair))[0], direction, ctx),
    async cut(pair, { export: exported, ...options }, ctx) {
      // No transaction spans databases, so their snapshots need not be taken at the same time.
      const cuts = await inEach(pair, (p, index) =>
        one.cut(p, { ...options, ...(exported && { export: partOf(exported, index) }) }, ctx),
      );
      return { ...withParts(cuts), writePauseMs: Math.max(...cuts.map((cut) => cut.writePauseMs)) };
    },
    hashRange: (pair, cut, side, range, ctx) =>
      forTable(pair, cut, range.table, (p, part, table) =>
        one.hashRange(p, part, side, { ...range, table }, ctx),
      ),
    hashSmallTables: (pair, cut, side, names, ctx) =>
      forTables(pair, cut, names, (p, part, tables) => one.hashSmallTables?.(p, part, side, tables, ctx)),
    locate: (pair, cut, name, options, ctx) =>
      forTable(pair, cut, name, async (p, part, table) =>
        (await one.locate(p, part, table, options, ctx)).map((mismatch) => ({ ...mismatch, table: name })),
      ),
    async compareDefinitions(pair, ctx) {
      const pairs = await migratedPairs(sessions, pair);
      return mergeMessages(pairs[0], await sequentially(pairs, (p) => one.compareDefinitions(p, ctx)));
    },
    async releaseCut(pair, cut, ctx) {
      // This is an undo action, so it must work after a database was dropped.
      const { source, destination } = await pairPrimaries(sessions, pair);
      const names = (await recordedDatabases(source)) ?? [];
      const missing = [
        ...(await missingDatabases(source, names)),
        ...(await missingDatabases(destination, names)),
      ];
      const remaining = names.filter((name) => !missing.includes(name));
      await sequentially(pairsFor(pair, remaining), (p) => one.releaseCut(p, cut, ctx));
    },
    async auditFence(pair, side, ctx) {
      const audits = await sequentially(await migratedPairs(sessions, pair, side), async (p) => {
        const audit = await one.auditFence?.(p, side, ctx);
        if (!audit || audit.kind === 'intact') return audit;
        const message = withDatabaseName(p, audit.message);
        if (audit.kind !== 'bypassed') return { ...audit, message };
        return { ...audit, message, tables: audit.tables.map((table) => qualifiedTable(p, table)) };
      });
      const first = (kind: string) => audits.find((audit) => audit?.kind === kind);
      const worst = audits[0] && (first('bypassed') ?? first('unverified') ?? audits[0]);
      const drainedSlots = audits.flatMap((audit) => audit?.drainedSlots ?? []);
      return worst && drainedSlots.length > 0 ? { ...worst, drainedSlots } : worst;
    },
  };
}

const named = (pair: Pair, view: StreamView): StreamView => ({
  ...view,
  ...(view.lag.kind === 'unknown' && { lag: unknown(withDatabaseName(pair, view.lag.reason)) }),
  ...(view.error !== undefined && { error: withDatabaseName(pair, view.error) }),
});

function slowestStream(views: PerDatabase<StreamView>): StreamView {
  const flows = views.map((view) => view.flowing);
  const lags = views.map((view) => view.lag);
  return {
    ...views[0],
    ...views.find((view) => view.error !== undefined),
    flowing:
      flows.find((f) => valueOf(f) === false) ?? flows.find((f) => f.kind === 'unknown') ?? known(true),
    lag:
      lags.find((lag) => lag.kind === 'unknown') ?? known(Math.max(...lags.map((lag) => valueOf(lag) ?? 0))),
  };
}
