import { random } from '../../../lab/random.js';

/* The seeded random number generator and the virtual clock of the release train simulation. */

export const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000];

export function createDice(seed: number) {
  const next = random(seed);
  return {
    chance: (share: number): boolean => next() < share,
    /** Returns an integer in the inclusive range. */
    between: (min: number, max: number): number => min + Math.floor(next() * (max - min + 1)),
    oneOf: <T>(all: readonly T[]): T => all[Math.floor(next() * all.length)] as T,
  };
}
export type Dice = ReturnType<typeof createDice>;

/** Creates a virtual clock that advances directly to the next scheduled event. */
export function createClock(start: number) {
  /** The scheduled events, latest first. */
  const events: { readonly at: number; readonly happen: () => unknown }[] = [];
  const clock = {
    now: start,
    at(time: number, happen: () => unknown): void {
      const at = Math.max(time, clock.now);
      events.splice(events.findLastIndex((other) => other.at > at) + 1, 0, { at, happen });
    },
    after: (ms: number, happen: () => unknown): void => clock.at(clock.now + ms, happen),
    async runWhile(shouldContinue: () => boolean): Promise<void> {
      for (let event = events.pop(); event && shouldContinue(); event = events.pop()) {
        clock.now = event.at;
        const result = event.happen();
        if (result instanceof Promise) await result;
      }
    },
  };
  return clock;
}
export type Clock = ReturnType<typeof createClock>;
