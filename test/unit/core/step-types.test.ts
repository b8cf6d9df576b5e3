import { expect, it } from 'vitest';
import { affectsClients, hasEffect, nodeCompletedBy } from '../../../core/plan/step-types.js';

it('takes the effects of a step from its type, whatever its ID', () => {
  expect(affectsClients({ id: 'cutover', type: 'background' })).toBe(false);
  expect(affectsClients({ id: 'prepare', type: 'switchover' })).toBe(true);
  expect(nodeCompletedBy({ id: 'replace/a', type: 'stop', node: 'a' })).toBeUndefined();
  expect(nodeCompletedBy({ id: 'other/a', type: 'restart', node: 'b' })).toBe('b');
});

it('R-KEEP-2: the steps that earlier releases stored trigger the same custom checks', () => {
  const checked =
    'replace add rebuild remove restart restart-first maintain change rejoin serve expand remove-member';
  for (const name of checked.split(' ')) expect(nodeCompletedBy({ id: `${name}/db-1` }), name).toBe('db-1');
  for (const name of ['restart-primary', 'drain', 'init', 'resume', 'discard', 'check/smoke/replace'])
    expect(nodeCompletedBy({ id: `${name}/db-1` }), name).toBeUndefined();
  const ids = ['cutover', 'cutover/2', 'cutover/settle', 'validate/cutover'];
  expect(ids.filter((id) => hasEffect({ id }, 'cuts-over'))).toEqual(['cutover', 'cutover/2']);
});
