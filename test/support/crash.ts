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

/**
 * Defines one test per scenario in which the first reply of each mutating activity is lost. Scenarios whose
 * activities are all covered by others are omitted; the kill tests in test/full run them.
 */
export const losesReplies = (scenarios: Readonly<Record<string, CrashScenario>>): void =>
  it.each(coveringScenarios(Object.values(scenarios)))('$title', (crash) =>
    survives(crash, everyReply(crash)),
  );

function coveringScenarios(scenarios: readonly CrashScenario[]): CrashScenario[] {
  const needed = [...scenarios];
  for (const scenario of scenarios) {
    const elsewhere = needed.filter((s) => s !== scenario).flatMap((s) => s.activities);
    if (scenario.activities.every((a) => elsewhere.includes(a))) needed.splice(needed.indexOf(scenario), 1);
  }
  return needed;
}

/** Defines one test per scenario in which the worker is killed before and after each mutating activity. */
export const survivesKills = (scenarios: Readonly<Record<string, CrashScenario>>): void =>
  it.each(Object.values(scenarios))('$title', (crash) => survives(crash, everyBoundary(crash)));
