import { random } from '../../../lab/random.js';

export const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];

export function createDice(seed: number) {
  const next = random(seed);
  return {
    chance: (share: number): boolean => next() < share,
    /** A whole number, both ends included. */
    between: (least: number, most: number): number => least + Math.floor(next() * (most - least + 1)),
    oneOf: <T>(all: readonly T[]): T => all[Math.floor(next() * all.length)] as T,
  };
}
export type Dice = ReturnType<typeof createDice>;

/** A clock that jumps to what happens next. */
export function createClock(start: number) {
  /** The next one last. */
  const events: { readonly at: number; readonly happen: () => unknown }[] = [];
  const clock = {
    now: start,
    at(time: number, happen: () => unknown): void {
      const at = Math.max(time, clock.now);
      events.splice(events.findLastIndex((other) => other.at > at) + 1, 0, { at, happen });
    },
    after: (ms: number, happen: () => unknown): void => clock.at(clock.now + ms, happen),
    async runWhile(goesOn: () => boolean): Promise<void> {
      for (let event = events.pop(); event && goesOn(); event = events.pop()) {
        clock.now = event.at;
        const result = event.happen();
        if (result instanceof Promise) await result;
      }
    },
  };
  return clock;
}
export type Clock = ReturnType<typeof createClock>;
