import type { ClientBase } from 'pg';
import { type MigrationFacet, RollgateError, senderOf, type TableSize } from '../../../../core/index.js';
import { streamName } from '../server/objects.js';
import { locatePrimary } from '../server/primary.js';
import type { Sessions } from '../server/sessions.js';
import { exportedTables } from './export.js';
import { queryTableSizes } from './pages.js';
import { publishedTables, readSnapshot } from './validation/row-hash.js';
import { isAdditional } from './databases/scope.js';

/**
 * Lists the tables that a major upgrade copies or validates, with their sizes on the cluster `side`. With a
 * replication `direction`, they are the tables that its sender publishes. Before replication starts, they are
 * the tables recorded with the snapshot for the initial copy. The source then reports the recorded sizes, so
 * that a resumed copy uses the same page ranges.
 */
export const createListTables =
  (sessions: Sessions): MigrationFacet['tables'] =>
  async (pair, side, direction, ctx, cut) => {
    const server = await locatePrimary(sessions, pair[side]);
    if (direction === undefined) {
      const exported = await exportedTables(await locatePrimary(sessions, pair.source));
      if (side === 'source') return exported;
      const tables = exported.map(({ table }) => table);
      return server.withClient((client) => tableSizes(client, tables));
    }
    const sender = await locatePrimary(sessions, pair[senderOf(direction)]);
    const list = (client: ClientBase) => publishedTables(client, streamName(direction));
    const names = await (cut
      ? readSnapshot(sender, cut.snapshots[senderOf(direction)].id, ctx, list)
      : sender.withClient(list));
    if (names.length > 0 || isAdditional(pair.source))
      return server.withClient((client) => tableSizes(client, names));
    throw new RollgateError(
      'CUT_REFUSED',
      `cannot validate the data: publication ${streamName(direction)} on ${sender.node} is missing or has no tables`,
      'Find out why the publication was changed, then roll back and start the upgrade again.',
    );
  };

function tableSizes(client: ClientBase, tables: readonly string[]): Promise<TableSize[]> {
  const from = 'unnest($1::text[]) WITH ORDINALITY AS wanted (name, place) ORDER BY place';
  return queryTableSizes(client, { name: 'name', oid: 'to_regclass(name)', from }, [tables]);
}
