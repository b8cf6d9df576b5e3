import { describe, expect, it } from 'vitest';
import { previewRollback } from '../../../core/kinds/rolling-upgrade/undo.js';
import type { NodeProgress } from '../../../core/run/state.js';
import { describeUndo } from '../../../core/run/undo.js';
import { plan, rolling } from '../../support/client/run-states.js';
import { withOutcome } from '../../support/status.js';

const node = (id: string, change: Partial<NodeProgress> = {}): NodeProgress => ({
  id,
  group: 'default',
  from: '17.5',
  to: '17.10',
  roleBefore: id === 'pg-1' ? 'primary' : 'replica',
  version: '17.5',
  status: 'pending',
  ...change,
});
const done = { version: '17.10', status: 'complete' } as const;
const switchover = {
  group: 'default',
  from: 'pg-1',
  to: 'pg-2',
  startedAt: '2026-01-01T00:00:00.000Z',
  fencedAt: '2026-01-01T00:00:01.000Z',
  promotedAt: '2026-01-01T00:00:01.250Z',
  result: 'done',
} as const;

describe('R-SAGA-6: the rollback preview', () => {
  it('is empty before any change', () => {
    const state = { nodes: [node('pg-1'), node('pg-2', { status: 'draining' })], switchovers: [], plan };
    expect(previewRollback(state)).toEqual({ steps: [] });
  });

  it('lists each changed replica', () => {
    const nodes = [node('pg-1'), node('pg-2', done), node('pg-3', { status: 'upgrading' })];
    expect(previewRollback({ nodes, switchovers: [], plan })).toEqual({
      steps: [/pg-2 .*17\.5/, /pg-3 .*17\.5/],
    });
  });

  it('includes a failback with the duration of the last switchover', () => {
    const nodes = [
      node('pg-1', { ...done, roleAfter: 'replica' }),
      node('pg-2', { ...done, roleAfter: 'primary' }),
      node('pg-3', done),
    ];
    expect(previewRollback({ nodes, switchovers: [switchover], plan }).steps).toEqual([
      /pg-1 .*17\.5/,
      /pg-3 .*17\.5/,
      /from pg-2.*250 ms/,
      /pg-2 .*17\.5/,
    ]);
  });

  describe('R-SWITCH-3: a feature level that has been switched', () => {
    const leveled = { ...plan, levels: { from: '3.5', to: '3.6' } };
    const up = { from: '3.5.9', to: '3.6.1' };
    const there = { ...up, version: '3.6.1', status: 'complete' } as const;

    it('is lowered first', () => {
      const nodes = [
        node('pg-1', { ...there, roleAfter: 'replica' }),
        node('pg-2', { ...there, roleAfter: 'primary' }),
      ];
      expect(previewRollback({ nodes, switchovers: [], plan: leveled })).toEqual({
        steps: [/3\.6 to 3\.5/, /pg-1 .*3\.5\.9/, /from pg-2\D*$/, /pg-2 .*3\.5\.9/],
      });
    });

    it('is not lowered as long as one node has not changed', () => {
      const nodes = [node('pg-1', { ...up, version: '3.5.9' }), node('pg-2', there)];
      expect(previewRollback({ nodes, switchovers: [], plan: leveled }).steps).toEqual([/pg-2 .*3\.5\.9/]);
    });

    it('is omitted if both versions have the same level', () => {
      const same = { ...plan, levels: { from: '3.6', to: '3.6' } };
      const nodes = [node('pg-2', { ...there, from: '3.6.0' })];
      expect(previewRollback({ nodes, switchovers: [], plan: same }).steps).toEqual([/pg-2 .*3\.6\.0/]);
    });
  });

  it('names the point of no return, if the plan has one', () => {
    const final = { ...plan, pointOfNoReturn: 'switch/default' };
    expect(previewRollback({ nodes: [], switchovers: [], plan: final }).pointOfNoReturn).toBe(
      'switch/default',
    );
    const nodes = [node('pg-1'), node('pg-2', done)];
    expect(describeUndo(rolling({ nodes, plan: final }))).toBe(
      'Rollback: reverts pg-2 to 17.5; point of no return: switch/default',
    );
    expect(describeUndo(rolling({ nodes }))).toMatch(/point of no return: none$/);
  });

  it('is absent if the run has finished or is already rolling back', () => {
    const nodes = [node('pg-2', done)];
    expect(describeUndo(rolling({ nodes, direction: 'back' }))).toBeUndefined();
    expect(describeUndo(withOutcome(rolling({ nodes }), 'completed'))).toBeUndefined();
  });
});
