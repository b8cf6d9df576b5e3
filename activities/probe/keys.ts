import { type ProbeKey, RollgateError } from '../../core/index.js';
import type { AttemptKind, Step } from './journal.js';

/** Stores the outcome of each write in one byte, so ten million writes take 10 MB. */
export interface KeyTable {
  record(writer: number, seq: number, kind: AttemptKind): void;
  /** Marks a key as present in the cluster. Returns false if no journal contains the key. */
  present(key: ProbeKey): boolean;
  /** @param includes Selects the writers to count. The default is all writers. */
  tally(includes?: (writer: number) => boolean): Tally;
  /** Whether a write was acknowledged but is missing. Call this only after marking all present keys. */
  isLost(writer: number, seq: number): boolean;
}

export interface Tally {
  readonly acknowledged: number;
  readonly lost: number;
  readonly unknown: number;
  /** The number of writes that were rejected but are present in the cluster. */
  readonly resurrected: number;
  readonly lostKeys: readonly string[];
}

const codes = { intent: 1, acknowledged: 2, refused: 3, unknown: 4 } as const;
const presentBit = 8;
const maxListedKeys = 100;
/** Limits memory use. A probe writes far fewer keys before its lease expires. */
const maxKeys = 2 ** 30;

export function createKeyTable(runId: string, writers: number): KeyTable {
  const tables = Array.from({ length: writers }, () => ({ codes: new Uint8Array(1024), last: 0 }));

  return {
    record(writer, seq, kind) {
      const table = tables[writer];
      if (!table || seq < 1 || seq > maxKeys) {
        throw new RollgateError(
          'PROBE_FAILED',
          `write ${seq} from probe writer ${writer} is outside the range that can be verified (${writers} writers, ${maxKeys} writes each)`,
          'For long runs, increase spec.probe.interval so that the probe writes less often.',
        );
      }
      while (seq >= table.codes.length) table.codes = doubleCapacity(table.codes);
      table.codes[seq] = codes[kind];
      table.last = Math.max(table.last, seq);
    },
    present({ writer, seq }) {
      const table = tables[writer];
      const code = table?.codes[seq];
      if (!table || code === undefined || code === 0) return false;
      table.codes[seq] = code | presentBit;
      return true;
    },
    tally(includes = () => true) {
      let [acknowledged, lost, unknown, resurrected] = [0, 0, 0, 0];
      const lostKeys: string[] = [];
      tables.forEach((table, writer) => {
        if (!includes(writer)) return;
        for (let seq = 1; seq <= table.last; seq++) {
          const code = table.codes[seq] ?? 0;
          const isPresent = (code & presentBit) !== 0;
          switch (code & ~presentBit) {
            case codes.acknowledged:
              acknowledged += 1;
              if (isPresent) break;
              lost += 1;
              if (lostKeys.length < maxListedKeys) lostKeys.push(`${runId}/${writer}/${seq}`);
              break;
            case codes.refused:
              if (isPresent) resurrected += 1;
              break;
            default:
              unknown += 1;
          }
        }
      });
      return { acknowledged, lost, unknown, resurrected, lostKeys };
    },
    // A key that is present also has `presentBit`, so only a missing key equals the plain code.
    isLost: (writer, seq) => tables[writer]?.codes[seq] === codes.acknowledged,
  };
}

function doubleCapacity(codesSoFar: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(codesSoFar.length * 2);
  larger.set(codesSoFar);
  return larger;
}

export type StepBatches = AsyncIterable<readonly Step[]>;

/** Visits the steps of all clients in order of session, then time. Only one batch per client is in memory. */
export async function mergeJournals(
  clients: readonly StepBatches[],
  visit: (client: number, step: Step) => void,
): Promise<void> {
  const cursors = clients.map((batches) => createCursor(batches));
  for (const cursor of cursors) await cursor.fill();
  for (;;) {
    let first: Cursor | undefined;
    let client = -1;
    for (let i = 0; i < cursors.length; i++) {
      const cursor = cursors[i];
      if (cursor?.step && (!first?.step || isBefore(cursor.step, first.step))) {
        first = cursor;
        client = i;
      }
    }
    if (!first?.step) return;
    visit(client, first.step);
    if (first.advance()) await first.fill();
  }
}

const isBefore = (a: Step, b: Step): boolean =>
  a.session === b.session ? a.at < b.at : a.session < b.session;

interface Cursor {
  /** The current step, or `undefined` at the end of the journal. */
  readonly step: Step | undefined;
  /** Moves to the next step. Returns true if the batch is exhausted and `fill` must be called. */
  advance(): boolean;
  fill(): Promise<void>;
}

function createCursor(batches: StepBatches): Cursor {
  const iterator = batches[Symbol.asyncIterator]();
  let batch: readonly Step[] = [];
  let index = 0;
  return {
    get step() {
      return batch[index];
    },
    advance: () => ++index >= batch.length,
    async fill() {
      index = 0;
      do {
        const result = await iterator.next();
        batch = result.done === true ? [] : result.value;
        if (result.done === true) return;
      } while (batch.length === 0);
    },
  };
}
