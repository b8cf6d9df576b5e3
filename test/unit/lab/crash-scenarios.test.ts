import { expect, it } from 'vitest';
import { crashScenarios, machineCrashScenarios } from '../../../lab/scenario/crash/index.js';
import { checksByActivity } from '../../../core/run/all-activities.js';

it('R-SAGA-1: a crash scenario covers every mutating activity', () => {
  // Each scenario runs twice: test/runs drops replies, and test/full kills workers.
  const disturbed = new Set(
    Object.values({ ...crashScenarios, ...machineCrashScenarios }).flatMap((s) => s.activities),
  );
  const all = Object.keys(checksByActivity) as (keyof typeof checksByActivity)[];
  expect(all.filter((activity) => !disturbed.has(activity))).toEqual([]);
});
