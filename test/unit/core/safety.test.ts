import { expect, it } from 'vitest';
import type { Fact, FactName } from '../../../core/ports/safety.js';
import { candidateObstacles, reloadObstacles } from '../../../core/safety/candidate.js';
import {
  baselineOf,
  plannedChanges,
  restartedObstacles,
  unplannedObstacles,
  userEditObstacles,
} from '../../../core/safety/restart.js';
import type { Reported } from '../../../core/safety/facts.js';
import { ruleParts } from '../../../adapters/systems/valkey/facts/acl-rules.js';
import { checkReload } from '../../../activities/safety/nodes.js';

const advice = { howToChange: {} };
const node = (id: string, version: string, fact: Omit<Fact, 'treatment'>) => ({
  id,
  version,
  facts: { 'user/x': { treatment: 'block', ...fact } satisfies Fact },
});

it('allows a new version to change a default', () => {
  const [primary, replica] = [
    node('a', '1', { value: 'old', isDefault: true }),
    node('b', '2', { value: 'new', isDefault: true }),
  ];
  expect(candidateObstacles(primary, [replica], advice)).toEqual([]);
  expect(restartedObstacles(replica, primary, baselineOf({ ...primary, id: 'b' }, primary), advice)).toEqual(
    [],
  );
  // A value from an unknown source, such as the command line, also looks like a default.
  expect(
    restartedObstacles({ ...primary, version: '2' }, replica, baselineOf(primary, replica), advice),
  ).toEqual([]);
});

it('detects a changed secret without storing it', () => {
  const reference = node('a', '1', { value: 'hunter2' });
  const baseline = baselineOf({ ...reference, id: 'b' }, reference);
  const obstacles = restartedObstacles(node('b', '1', { value: 'hunter3' }), reference, baseline, advice);
  expect(obstacles).toMatchObject([{ code: 'RESTART_CHANGED', acceptAs: 'user/x' }]);
  expect(JSON.stringify([baseline, obstacles])).not.toContain('hunter');
});

it('applies an edit only if it was planned, and that of a user only in a restart', () => {
  const edited = node('a', '1', { value: '1', next: { value: '2', cause: 'edit' } });
  const check = (changes: string[]) => unplannedObstacles(edited, { changes, appliesEdits: false }, advice);
  expect(check([])).toMatchObject([{ code: 'RESTART_WOULD_CHANGE' }]);
  expect(check(plannedChanges([edited]))).toEqual([]);
  expect(userEditObstacles([edited])).toMatchObject([{ acceptAs: 'user/x', resolvedByRestart: true }]);
});

it('compares a node with its own earlier state if no other node keeps running', () => {
  const configured = node('a', '1', { value: '5', isPublic: true });
  const byDefault = node('a', '2', { value: '0', isPublic: true, isDefault: true });
  const count = (before: Reported, after: Reported) =>
    restartedObstacles(after, undefined, baselineOf(before), advice).length;
  expect([count(configured, byDefault), count(byDefault, configured)]).toEqual([1, 1]);
  expect(count(configured, { id: 'a', facts: {} })).toBe(1);
  expect(count(configured, { id: 'a', facts: {}, isUnsupported: () => true })).toBe(0);
  const older: Reported = { id: 'a', facts: {}, setInUpgrade: Object.keys(configured.facts) as FactName[] };
  expect([count({ id: 'a', facts: {} }, configured), count(older, configured)]).toEqual([1, 0]);
  expect(count(node('a', '1', { value: '9', isDefault: true }), byDefault)).toBe(0);
  expect(JSON.stringify(baselineOf(node('a', '1', { value: 'hunter2' })))).not.toContain('hunter');
});

it('rejects a reloadable edit unless all nodes end up with its value', () => {
  const edited = node('a', '1', { value: '1', next: { value: '2', cause: 'edit', isReloadable: true } });
  const others = [node('b', '1', { value: '1' }), node('b', '1', { value: '2' }), { ...edited, id: 'b' }];
  expect(others.map((other) => reloadObstacles([edited, other], advice).length)).toEqual([1, 0, 0]);
});

it('names the parts in which a user differs, but not their values', () => {
  const withUser = (id: string, value: string) => ({
    id,
    facts: { 'user/app': { value, treatment: 'block', parts: ruleParts(value) } as const },
  });
  const candidates = [withUser('b', '#beef on ~* +get'), withUser('c', '#cafe on ~* +set')];
  const [obstacle] = candidateObstacles(withUser('a', '#cafe on ~* +get'), candidates, { howToChange: {} });
  expect(obstacle?.message).toContain('(b: other passwords than on a; c: other commands than on a)');
});

it('lists a node that cannot be read before a reload as unverified', async () => {
  const safety = { readNode: () => Promise.reject(new Error('timed out')) };
  const deps = { system: () => ({ safety }), secrets: { redact: (text: string) => text } };
  const ctx = { signal: new AbortController().signal };
  expect(await checkReload(deps as never, { candidates: ['a'], accept: [] } as never, ctx as never)).toEqual({
    unverified: ['the settings of a: timed out'],
  });
});
