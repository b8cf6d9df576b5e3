import { type ProbeKey, RollgateError } from '../core/index.js';
import type { AttemptKind, Step } from './journal.js';

/** What became of each write, one byte a write: ten million writes take 10 MB. */
export interface KeyTable {
  record(writer: number, seq: number, kind: AttemptKind): void;
  /** The cluster holds it. @returns false for a key that no journal knows */
  present(key: ProbeKey): boolean;
  /** @param counts which writers; absent: all */
  tally(counts?: (writer: number) => boolean): Tally;
  /** Acknowledged and not there, once everything that is there is known. */
  isLost(writer: number, seq: number): boolean;
}

export interface Tally {
  readonly acknowledged: number;
  readonly lost: number;
  readonly unknown: number;
  readonly resurrected: number;
  readonly lostKeys: readonly string[];
}

const codes = { intent: 1, acknowledged: 2, refused: 3, unknown: 4 } as const;
const presentBit = 8;
const shownKeys = 100;
/** A bound on memory, far above what a probe can write in the lifetime of its lease. */
const mostKeys = 2 ** 30;

export function createKeyTable(runId: string, writers: number): KeyTable {
  const tables = Array.from({ length: writers }, () => ({ codes: new Uint8Array(1024), last: 0 }));

  return {
    record(writer, seq, kind) {
      const table = tables[writer];
      if (!table || seq < 1 || seq > mostKeys) {
        throw new RollgateError(
          'PROBE_FAILED',
          `write ${seq} from probe writer ${writer} is outside the range that can be verified (${writers} writers, ${mostKeys} writes each)`,
          'For long runs, increase spec.probe.interval so that the probe writes less often.',
        );
      }
      while (seq >= table.codes.length) table.codes = grown(table.codes);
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
    tally(counts = () => true) {
      let [acknowledged, lost, unknown, resurrected] = [0, 0, 0, 0];
      const lostKeys: string[] = [];
      tables.forEach((table, writer) => {
        if (!counts(writer)) return;
        for (let seq = 1; seq <= table.last; seq++) {
          const code = table.codes[seq] ?? 0;
          const isPresent = (code & presentBit) !== 0;
          switch (code & ~presentBit) {
            case codes.acknowledged:
              acknowledged += 1;
              if (isPresent) break;
              lost += 1;
              if (lostKeys.length < shownKeys) lostKeys.push(`${runId}/${writer}/${seq}`);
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
    isLost: (writer, seq) => tables[writer]?.codes[seq] === codes.acknowledged,
  };
}

function grown(codesSoFar: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(codesSoFar.length * 2);
  larger.set(codesSoFar);
  return larger;
}

export type StepBatches = AsyncIterable<readonly Step[]>;

/**
 * Switch over the steps of all clients in the order in which they happened: by session, then by time. Holds one batch of
 * each client in memory.
 */
export async function inOrder(
  clients: readonly StepBatches[],
  visit: (client: number, step: Step) => void,
): Promise<void> {
  const cursors = clients.map((batches) => cursorOf(batches));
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
  /** `undefined`: there are no more. */
  readonly step: Step | undefined;
  /** @returns whether the batch is used up */
  advance(): boolean;
  fill(): Promise<void>;
}

function cursorOf(batches: StepBatches): Cursor {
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
