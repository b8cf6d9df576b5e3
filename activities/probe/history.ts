import type { EffectContext, Linearizability } from '../../core/index.js';
import { registerForRead } from './groups.js';
import type { Step } from './journal.js';
import type { StepBatches } from './keys.js';

/*
 * Converts the journals into the input for a linearizability check. A register is a key that probe clients
 * overwrite and read concurrently.
 */

/** A write or read of one register. `call` and `return` are times in microseconds on a common clock. */
export interface Operation {
  readonly client: number;
  readonly register: number;
  readonly kind: 'write' | 'read';
  /** The value written or read, as `writer:seq`. It is empty if the register had never been written. */
  readonly value: string;
  readonly call: number;
  /** Absent for a write with an unknown outcome, which may take effect at any later time or never. */
  readonly return?: number;
}

export interface History {
  readonly registers: number;
  /** The operations are unordered and can be iterated repeatedly. */
  readonly operations: AsyncIterable<Operation>;
}

export type HistoryChecker = (history: History, ctx: EffectContext) => Promise<Linearizability>;

/** The journals of all probe clients. Each can be iterated repeatedly. */
export interface Journals {
  readonly writers: readonly StepBatches[];
  /** One journal per replication group, or a single journal if there are no groups. */
  readonly readers: readonly StepBatches[];
}

/**
 * Builds a history that streams from the journals on each iteration, to limit memory use.
 *
 * - A write lasts from its journaled intent to its journaled acknowledgment.
 * - A write with an unknown or missing outcome never returns.
 * - A rejected write is omitted, so reading its value is a violation.
 * - A failed read is omitted.
 * @param timeOf Returns the time of a step in milliseconds, on a clock that all sessions share.
 */
export function buildProbeHistory(
  journals: Journals,
  registers: number,
  timeOf: (step: Step) => number,
): History {
  const { writers, readers } = journals;
  const micros = (step: Step): number => Math.round(timeOf(step) * 1000);
  return {
    registers,
    operations: {
      async *[Symbol.asyncIterator]() {
        for (const [writer, batches] of writers.entries()) {
          const base = { client: writer, register: writer % registers, kind: 'write' } as const;
          for await (const { intent, outcome } of readAttempts(batches)) {
            if (outcome?.kind === 'refused') continue;
            const write = { ...base, value: `${writer}:${intent.seq}`, call: micros(intent) };
            yield outcome?.kind === 'acknowledged' ? { ...write, return: micros(outcome) } : write;
          }
        }
        for (const [reader, batches] of readers.entries()) {
          for await (const { intent, outcome } of readAttempts(batches)) {
            if (outcome?.kind !== 'acknowledged' || outcome.saw === undefined) continue;
            yield {
              client: writers.length + reader,
              register: registerForRead(reader, intent.seq, readers.length, registers),
              kind: 'read',
              value: outcome.saw === '-' ? '' : outcome.saw,
              call: micros(intent),
              return: micros(outcome),
            };
          }
        }
      },
    },
  };
}

interface Attempt {
  readonly intent: Step;
  /** `undefined` if the probe died before it recorded the outcome. */
  readonly outcome: Step | undefined;
}

async function* readAttempts(batches: StepBatches): AsyncGenerator<Attempt> {
  let intent: Step | undefined;
  for await (const batch of batches) {
    for (const step of batch) {
      if (step.kind === 'end') continue;
      if (step.kind === 'intent') {
        if (intent) yield { intent, outcome: undefined };
        intent = step;
      } else if (intent) {
        yield { intent, outcome: step };
        intent = undefined;
      }
    }
  }
  if (intent) yield { intent, outcome: undefined };
}

/** The interval that is inserted between two sessions whose timestamps overlap. */
const sessionGapMs = 1;

/**
 * The wall clock may have been set back between sessions. Because a session starts only after the previous
 * process has exited, its times are shifted to preserve that order.
 */
export function createSessionClock() {
  const offsets = new Map<number, number>();
  let latest = -Infinity;
  const timeOf = ({ session, at }: Step): number => at + (offsets.get(session) ?? 0);
  return {
    /** Steps must be added in order of session, then time. */
    addStep(step: Step): void {
      if (!offsets.has(step.session)) {
        offsets.set(step.session, step.at > latest ? 0 : latest - step.at + sessionGapMs);
      }
      latest = Math.max(latest, timeOf(step));
    },
    timeOf,
  };
}
