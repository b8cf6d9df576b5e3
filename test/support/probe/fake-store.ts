import type { ProbeClient, ProbeFacet, ProbeKey } from '../../../core/index.js';

export type Fault =
  | 'none'
  /** The write is acknowledged but not stored. The ledger must report it as lost. */
  | 'drop'
  /** The write is stored, but the response is lost. */
  | 'late'
  /** The write is not stored and gets no response. */
  | 'vanish'
  | 'refuse'
  /** The write is rejected but stored anyway. */
  | 'keep-refused'
  /** The write is stored twice. */
  | 'twice'
  /** The write gets no response and is stored several operations later. */
  | 'delayed';

export interface FakeStoreOptions {
  readonly registers?: number;
  /** Returns whether the given read, counted from 1, sees the register's previous value. */
  readonly stale?: (read: number) => boolean;
}

/** The number of operations after which a `delayed` write is stored. */
const delay = 7;

/**
 * Creates an in-memory store that injects a fault per write and counts the faults for comparison with the
 * ledger.
 */
export function createFakeStore(fault: (key: ProbeKey) => Fault, options: FakeStoreOptions = {}) {
  const { registers, stale = () => false } = options;
  const keys: ProbeKey[] = [];
  const done: { key: ProbeKey; fault: Fault }[] = [];
  const history = new Map<number, ProbeKey[]>();
  const pending: { key: ProbeKey; at: number }[] = [];
  let operations = 0;
  let reads = 0;
  const set = (key: ProbeKey): void => {
    if (registers === undefined) return;
    const register = key.writer % registers;
    history.set(register, [...(history.get(register) ?? []), key]);
  };
  const store = (key: ProbeKey): void => {
    keys.push(key);
    set(key);
  };
  const tick = (): void => {
    operations += 1;
    while (pending[0] && pending[0].at <= operations) {
      const arrived = pending.shift();
      if (arrived) store(arrived.key);
    }
  };
  const client: ProbeClient = {
    write(key) {
      tick();
      const chosen = fault(key);
      done.push({ key, fault: chosen });
      if (chosen === 'none' || chosen === 'late' || chosen === 'keep-refused') store(key);
      if (chosen === 'delayed') pending.push({ key, at: operations + delay });
      if (chosen === 'twice') {
        store(key);
        keys.push(key);
      }
      switch (chosen) {
        case 'late':
        case 'delayed':
        case 'vanish':
          return Promise.resolve({ kind: 'unknown', reason: 'no answer' });
        case 'refuse':
        case 'keep-refused':
          return Promise.resolve({ kind: 'refused', reason: 'no' });
        case 'none':
        case 'drop':
        case 'twice':
          return Promise.resolve({ kind: 'acknowledged' });
      }
    },
    read(_, register) {
      tick();
      reads += 1;
      return Promise.resolve(history.get(register)?.at(stale(reads) ? -2 : -1));
    },
    close: () => Promise.resolve(),
  };
  const facet: ProbeFacet = {
    registers: () => Promise.resolve(registers),
    connect: () => client,
    async *readBack(_, runId) {
      for (const key of keys) if (key.runId === runId) yield await Promise.resolve(key);
    },
  };
  const count = (...faults: Fault[]): number => done.filter((d) => faults.includes(d.fault)).length;
  return { facet, done, count };
}
