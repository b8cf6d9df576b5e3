import { expect, test } from 'vitest';
import { knownBad, versionPath } from '../../../../core/plan/version-path.js';
import { versionRules } from '../../../../adapters/systems/postgres/system.js';

const path = (from: string, to: string) => versionPath(from, to, versionRules, { allowDowngrade: false });

test('R-PLAN-2: allows minor upgrades and rejects major ones', () => {
  expect(path('17.5', '17.10')).toEqual({ kind: 'direct' });
  expect(path('17.5', '18.4')).toMatchObject({ kind: 'refused', code: 'MAJOR_NEEDS_MIGRATION' });
});

test.each([
  ['17.8', '17.9'],
  ['18.2', '18.3'],
  ['16.12', '16.13'],
  ['15.16', '15.17'],
  ['14.21', '14.22'],
])('R-PLAN-2: rejects %s, whose standbys fail on WAL from an older primary', (bad, fixed) => {
  expect(knownBad(bad, versionRules)?.source).toContain(`/release/${fixed}/`);
  expect(knownBad(fixed, versionRules)).toBeUndefined();
});

test('R-PLAN-2: every row has a reason and a source', () => {
  for (const { reason, source } of versionRules.rows) expect([reason, source]).not.toContain('');
});
