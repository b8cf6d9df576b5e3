import { setImmediate as nextTurn } from 'node:timers/promises';
import type { MigrationFacet, Mismatch, TableRange, TableSize } from '../../core/index.js';

const pageBytes = 8192;
const rowsPerPage = 60;
const identifier = (text: string): string => `"${text.padStart(63, '_')}"`;

/**
 * Adds tables without stored rows to a `MigrationModel`. The results have the form of those in
 * `adapters/systems/postgres/major`, and each name consists of three identifiers of PostgreSQL's maximum length.
 */
export class LargeDatabase {
  readonly tables: ReadonlyMap<string, TableSize>;
  /** The pages that were read, by table: under `copy`, and for each snapshot that was hashed. */
  readonly read = new Map<string, Map<string, number>>();
  /** Whether every table differs on the target, in rows of this many columns. */
  mismatchedColumns: number | undefined;
  /** Returns whether all tables were truncated after the snapshots of this name. */
  isTruncated: (cut: string) => boolean = () => false;
  /** The copy waits for this promise. */
  beforeCopy: Promise<void> = Promise.resolve();
  private readonly chunks = new Set<string>();
  private calls = 0;

  /** Half of the data is in 20 tables. The size of the others falls with their rank. */
  constructor(count: number, totalBytes: number) {
    const weights = Array.from({ length: count - 20 }, (_, i) => 1 / (i + 100));
    const sum = weights.reduce((a, b) => a + b, 0);
    const shares = [...Array.from({ length: 20 }, () => 1 / 40), ...weights.map((w) => w / sum / 2)];
    this.tables = new Map(
      shares.map((share, i) => {
        const table = ['database', 'schema', `t${(i * 7919) % count}`].map(identifier).join('.');
        const pages = Math.ceil((share * totalBytes) / pageBytes);
        return [table, { table, pages, bytes: pages * pageBytes }];
      }),
    );
  }

  /** Records that a range was read, and returns its rows. Returns `undefined` for a table of the model. */
  private async readRange(reader: string, { table, from, below }: TableRange): Promise<number | undefined> {
    // Yield as real I/O does, so that the worker can send heartbeats.
    if (++this.calls % 50 === 0) await nextTurn();
    const size = this.tables.get(table);
    if (!size) return undefined;
    const pages = (below ?? size.pages) - from;
    const read = this.read.get(reader) ?? new Map<string, number>();
    this.read.set(reader, read);
    // A retried activity reads some ranges again.
    if (from === 0 && below === undefined) read.set(table, pages);
    else if (!this.chunks.has(`${reader}${table}${from}`)) {
      this.chunks.add(`${reader}${table}${from}`);
      read.set(table, (read.get(table) ?? 0) + pages);
    }
    return pages * rowsPerPage;
  }

  readonly extend = (model: MigrationFacet): MigrationFacet => ({
    ...model,
    inspect: async (...args) => {
      const view = await model.inspect(...args);
      return { ...view, tables: [...view.tables, ...this.tables.values()], sequences: this.tables.size };
    },
    tables: async (...args) => [...(await model.tables(...args)), ...this.tables.values()],
    copyRange: async (pair, cut, range, ctx) => {
      await this.beforeCopy;
      const rows = await this.readRange('copy', range);
      return rows === undefined ? model.copyRange(pair, cut, range, ctx) : { rows, bytes: 130 * rows };
    },
    hashRange: async (pair, cut, side, range, ctx) => {
      const rows = await this.readRange(cut.snapshots[side].id + cut.name, range);
      if (rows === undefined) return model.hashRange(pair, cut, side, range, ctx);
      const differs = side === 'destination' && this.mismatchedColumns !== undefined;
      return {
        rows,
        sum: `${differs ? '-' : ''}9223372036854775807${rows}`,
        void: this.isTruncated(cut.name),
      };
    },
    locate: (_pair, _cut, table, { limit, values }) => {
      const columns = Array.from({ length: this.mismatchedColumns ?? 0 }, (_, i) => ({
        name: `column_${i}`,
        ...(values && { source: 's'.repeat(200), destination: 't'.repeat(200) }),
      }));
      return Promise.resolve(
        Array.from({ length: limit }, (_, i): Mismatch => ({
          table,
          kind: 'differs',
          key: { id: `${i}` },
          columns,
        })),
      );
    },
  });
}
