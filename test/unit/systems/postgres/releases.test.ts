import { expect, it } from 'vitest';
import { versionPath } from '../../../../core/plan/version-path.js';
import { changesBetween } from '../../../../adapters/systems/postgres/compatibility/detect.js';
import { installationObstacles } from '../../../../adapters/systems/postgres/compatibility/installations.js';
import { unreviewedNotes } from '../../../../adapters/systems/postgres/compatibility/releases.js';
import { versionRules } from '../../../../adapters/systems/postgres/system.js';

it.each([
  ['17.10', '18.1', 'ltree-indexes', false],
  ['17.10', '18', 'ltree-indexes', true],
  ['18.4', '19.0', 'ltree-indexes', false],
  ['18.4', '19.0', 'text-search-indexes', true],
  ['15.18', '17.10', 'text-search-indexes', false],
  ['13.23', '19.0', 'btree-gist-nan', true],
  ['15.18', '18.4', 'btree-gist-nan', false],
  ['15.19', '18.6', 'btree-gist-nan', false],
])('from %s to %s, the change %s applies: %s', (from, to, change, applies) => {
  expect(changesBetween({ method: 'in-place', from, to }).some(({ id }) => id === change)).toBe(applies);
});

it('notes only the versions that are newer than the tables', () => {
  expect(['17.12', '17.99', '18.7', '19', '19.0', '99'].filter((v) => unreviewedNotes(v).length > 0)).toEqual(
    ['17.99', '99'],
  );
});

it.each(['14.23', '15.18', '16.14'])('rejects a rolling upgrade to %s, whose standbys can deadlock', (to) => {
  expect(versionPath(`${parseInt(to)}.10`, to, versionRules)).toMatchObject({ code: 'VERSION_KNOWN_BAD' });
});

it.each([
  ['in-place', '17.12', '18.6', ['PG_DESTINATION_OLDER']],
  ['standby', '17.12', '18.6', ['PG_DESTINATION_OLDER']],
  ['rows', '17.12', '18.6', []],
  ['in-place', '17.12', '18.7', []],
  ['in-place', '17.11', '18.6', []],
] as const)(
  'without any column that has pg_attver, %s from %s to %s reports %j',
  async (method, from, to, codes) => {
    const unused = {} as never;
    const obstacles = await installationObstacles(unused, unused, { method, from, to, databases: [] }, []);
    expect(obstacles.map(({ code }) => code)).toEqual(codes);
  },
);
