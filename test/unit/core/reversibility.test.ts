import { expect, it } from 'vitest';
import { planRollingUpgrade } from '../../../core/kinds/rolling-upgrade/plan.js';
import type { VersionRules } from '../../../core/plan/plan.js';
import { known } from '../../../core/view.js';
import { samplePlanInput, sampleRules, sampleUpgrade, sampleView } from './sample.js';

/** Plans with rules under which 17.5 and 17.10 are different series. The primary is pg-1. */
const planOf = (rules: Partial<VersionRules>, upgraded: string[] = [], upgrade = sampleUpgrade()) =>
  planRollingUpgrade(
    samplePlanInput({
      upgrade,
      rules: { ...sampleRules, seriesDepth: 2, step: 'any-series', reversible: 'within-series', ...rules },
      view: sampleView(Object.fromEntries(upgraded.map((id) => [id, { version: known('17.10') }]))),
    }),
  );

it.each([
  [{}, [], 'replace'],
  [{ resyncsReplicas: true }, [], 'switchover'],
  [{ resyncsReplicas: true }, ['pg-1'], 'replace'],
  [{ compatible: [['17.5', '17.10']] }, [], undefined],
])('with the rules %j and the upgraded nodes %j, the point of no return is %s', (rules, upgraded, step) => {
  const plan = planOf(rules, upgraded);
  expect(plan.refusals).toEqual([]);
  expect(plan.pointOfNoReturn?.split('/')[0]).toBe(step);
});

it('allows a downgrade by resynchronization only while the primary runs the older series', () => {
  const downgrade = sampleUpgrade({ to: '17.5', downgrade: true });
  const codes = (node: string) =>
    planOf({ resyncsReplicas: true }, [node], downgrade).refusals.map((r) => r.code);
  expect(codes('pg-2')).toEqual([]);
  expect(codes('pg-1')).toEqual(['VERSION_DOWNGRADE']);
});
