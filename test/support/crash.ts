import { expect, it } from 'vitest';
import type { PlannedFault } from '../../lab/faults.js';
import { type CrashScenario, everyBoundary, everyReply } from '../../lab/scenario/crash/scenario.js';

/* Defines tests that inject worker faults into the lab's crash scenarios. */

/** Runs the scenario once and expects every fault to fire without affecting the result. */
export async function survives(crash: CrashScenario, faults: readonly PlannedFault[]): Promise<void> {
  const { result, objections } = await crash.run(faults);
  expect(objections).toEqual([]);
  const named = (all: readonly PlannedFault[]) => all.map((f) => `${f.at} ${f.activity}`).sort();
  expect(named(result.fired)).toEqual(named(faults));
}

/** Defines one test per scenario in which the first reply of each mutating activity is lost. */
export const losesReplies = (scenarios: Readonly<Record<string, CrashScenario>>): void =>
  it.each(Object.values(scenarios))('$title', (crash) => survives(crash, everyReply(crash)));

/**
 * Defines one test per scenario in which the worker is killed before and after each mutating activity. The
 * next attempt then loses its reply, so that the activity is also repeated in the same process.
 */
export const survivesKills = (scenarios: Readonly<Record<string, CrashScenario>>): void =>
  it.each(Object.values(scenarios))('$title', (crash) =>
    survives(crash, [...everyBoundary(crash), ...everyReply(crash)]),
  );
