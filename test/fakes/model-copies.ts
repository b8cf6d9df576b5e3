import {
  opposite,
  receiverOf,
  RollgateError,
  senderOf,
  type Direction,
  type Position,
  type Side,
  type TableSize,
} from '../../core/index.js';

/** Each row occupies this many pages, at an offset given by its key, so a small table has several ranges. */
export const pagesOfRow = 2048;

export interface ModelTable {
  rows: Map<number, string>;
  /** Changes when the table is truncated, which makes earlier snapshots unreadable. */
  file: number;
}

type Change =
  | {
      readonly table: string;
      readonly own: boolean;
      readonly key: number;
      readonly value: string | undefined;
    }
  | { readonly table: string; readonly own: boolean; readonly key: 'all' };

export interface ModelSnapshot {
  readonly id: string;
  readonly tables: ReadonlyMap<string, ModelTable>;
}

/** The rows of one cluster, and every object that a migration can leave on it. */
export interface ModelCopy {
  readonly tables: Map<string, ModelTable>;
  /** Whether clients can connect. */
  open: boolean;
  /** Whether a fence blocks clients. Removing the fence reopens the cluster. */
  fenced: boolean;
  readonly log: Change[];
  sequence: number;
  bookkeeping: boolean;
  guard: boolean;
  schema: 'none' | 'tables' | 'finished';
  readonly copied: Map<string, number>;
  readonly held: Map<string, ModelSnapshot>;
}

export interface ModelStream {
  /** The offset in the sender's log that the receiver has acknowledged, or `undefined` without a slot. */
  slot: number | undefined;
  subscribed: boolean;
  /** Whether a subscription has existed since the slot was created. */
  read: boolean;
  /** Whether the stream has stopped delivering changes. */
  stalled: boolean;
}

const newCopy = (open: boolean): ModelCopy => ({
  tables: new Map(),
  open,
  fenced: false,
  log: [],
  sequence: 1,
  bookkeeping: false,
  guard: false,
  schema: 'none',
  copied: new Map(),
  held: new Map(),
});

/** The data of a source and a target cluster in memory, with replication streams and writing clients. */
export class ModelCopies {
  readonly source = newCopy(true);
  readonly destination = newCopy(false);
  readonly streams: Record<Direction, ModelStream> = {
    forward: { slot: undefined, subscribed: false, read: false, stalled: false },
    back: { slot: undefined, subscribed: false, read: false, stalled: false },
  };
  /** The last acknowledged value of each row. A deleted row has the value `undefined`. */
  readonly acknowledged = new Map<string, string | undefined>();
  /** The invariants that were violated. */
  readonly violations: string[] = [];
  private writes = 0;
  private snapshots = 0;

  constructor() {
    this.source.schema = 'finished';
    for (const table of ['customers', 'empty', 'orders'])
      this.source.tables.set(table, { rows: new Map(), file: 1 });
    for (let key = 0; key < 40; key++) this.put('source', 'orders', key, `first ${key}`);
    for (let key = 0; key < 3; key++) this.put('source', 'customers', key, `first ${key}`);
  }

  /** Writes two rows to the open cluster. Does nothing while both clusters are closed. */
  write(): void {
    const [side, ...more] = (['source', 'destination'] as const).filter((s) => this[s].open);
    if (more.length > 0) this.violations.push('both sides are open');
    if (!side) return;
    for (let i = 0; i < 2; i++) {
      const n = ++this.writes;
      this[side].sequence++;
      this.put(side, 'orders', n % 50, n % 7 === 0 ? undefined : `written ${n}`);
    }
  }

  private put(side: Side, table: string, key: number, value: string | undefined): void {
    this.apply(side, { table, key, value, own: true });
    this.acknowledged.set(`${table}/${key}`, value);
  }

  /** Truncates a table on the open cluster, as a client would. */
  truncate(table: string): void {
    const side = this.source.open ? 'source' : 'destination';
    for (const key of this.table(side, table).rows.keys())
      this.acknowledged.set(`${table}/${key}`, undefined);
    this.apply(side, { table, key: 'all', own: true });
  }

  /** Changes a row without logging or replicating the change. */
  corrupt(side: Side, table: string, key: number, value: string | undefined): void {
    if (value === undefined) this.table(side, table).rows.delete(key);
    else this.table(side, table).rows.set(key, value);
  }

  table(side: Side, table: string): ModelTable {
    const found = this[side].tables.get(table);
    if (!found) throw new RangeError(`no table ${table} on the ${side}`);
    return found;
  }

  private apply(side: Side, change: Change): void {
    const { rows } = this.table(side, change.table);
    if (change.key === 'all') {
      rows.clear();
      this.table(side, change.table).file++;
    } else if (change.value === undefined) rows.delete(change.key);
    else rows.set(change.key, change.value);
    this[side].log.push(change);
  }

  /** Replicates the changes that originated on the sender, unless the stream is missing or stalled. */
  flow(direction: Direction): void {
    const stream = this.streams[direction];
    if (stream.slot === undefined || !stream.subscribed || stream.stalled) return;
    const { log } = this[senderOf(direction)];
    for (; stream.slot < log.length; stream.slot++) {
      const change = log[stream.slot];
      if (change?.own === true) this.apply(receiverOf(direction), { ...change, own: false });
    }
  }

  /** Returns the number of changes that the receiver has not applied. */
  lag(direction: Direction): number {
    const { slot } = this.streams[direction];
    return slot === undefined ? Infinity : this[senderOf(direction)].log.length - slot;
  }

  startStream(direction: Direction): void {
    const stream = this.streams[direction];
    const canResume = stream.slot !== undefined && (stream.subscribed || !stream.read);
    if (!canResume && this[senderOf(direction)].open) {
      throw new RollgateError('MIGRATION_RESTART', `nothing was kept for ${direction}`, 'Start a new run.');
    }
    if (!canResume) stream.slot = this[senderOf(direction)].log.length;
    stream.subscribed = stream.read = true;
  }

  endStream(direction: Direction): void {
    Object.assign(this.streams[direction], { slot: undefined, subscribed: false });
  }

  hold(side: Side, name: string): ModelSnapshot {
    const found = this[side].held.get(name);
    if (found) return found;
    const tables = new Map(
      [...this[side].tables].map(([table, { rows, file }]) => [table, { rows: new Map(rows), file }]),
    );
    const made = { id: `${side}-${++this.snapshots}`, tables };
    this[side].held.set(name, made);
    return made;
  }

  /**
   * Returns the snapshot with this ID.
   * @throws CUT_LOST if the snapshot is no longer held
   */
  snapshot(side: Side, id: string): ModelSnapshot {
    const found = [...this[side].held.values()].find((s) => s.id === id);
    if (found) return found;
    throw new RollgateError('CUT_LOST', `the ${side} does not hold ${id}`, 'Make another cut.');
  }

  position(side: Side): Position {
    const offset = this[side].log.length;
    return { offset, text: `${side}/${offset}` };
  }

  /** Lists the migration objects that exist on a cluster. */
  residue(side: Side): string[] {
    const copy = this[side];
    const direction = side === 'source' ? 'forward' : 'back';
    return [
      ...(copy.bookkeeping ? ['bookkeeping'] : []),
      ...(copy.guard ? ['guard'] : []),
      ...(copy.fenced ? ['fence'] : []),
      ...(this.streams[direction].slot === undefined ? [] : [`slot ${direction}`]),
      ...(this.streams[opposite(direction)].subscribed ? [`subscription ${opposite(direction)}`] : []),
      ...[...copy.held.keys()].map((name) => `snapshot ${name}`),
    ];
  }

  get nothingLeft(): boolean {
    return this.residue('source').length === 0 && this.residue('destination').length === 0;
  }

  /** Lists the acknowledged writes that a cluster does not reflect. */
  lost(side: Side): string[] {
    return [...this.acknowledged].flatMap(([row, value]) => {
      const [table = '', key = ''] = row.split('/');
      const found = this[side].tables.get(table)?.rows.get(Number(key));
      return found === value
        ? []
        : [`${row}: ${value ?? 'nothing'} was acknowledged, ${found ?? 'nothing'} is there`];
    });
  }
}

export const sizesOf = ({ tables }: Pick<ModelSnapshot, 'tables'>): TableSize[] =>
  [...tables].map(([table, { rows }]) => {
    const pages = (Math.max(-1, ...rows.keys()) + 1) * pagesOfRow;
    return { table, pages, bytes: pages * 8192 };
  });
