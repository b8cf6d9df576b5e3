import { describe, expect, it } from 'vitest';
import { isCutOff, nextSwitchoverStep, type NodeState } from '../../../compat/core.js';

const at = (offset: number) => ({ offset, text: String(offset) });
const primary = (node: string, rest: object = {}): NodeState => ({
  node,
  kind: 'primary',
  epoch: 1,
  ...rest,
});
const replica = (node: string, rest: object = {}): NodeState => ({
  node,
  kind: 'replica',
  position: at(100),
  upstream: 'a',
  ...rest,
});
const guard = { runId: 'r', was: 'primary', heir: 'b', at: '2026-01-01T00:00:00.000Z' } as const;
const closed = (node: string, rest: object = {}): NodeState => ({
  node,
  kind: 'closed',
  epoch: 1,
  position: at(100),
  ours: true,
  guard,
  ...rest,
});
const down = (node: string, rest: object = {}): NodeState => ({
  node,
  kind: 'down',
  was: 'replica',
  startsAs: 'replica',
  epoch: 1,
  ours: false,
  ...rest,
});
const silent = (node: string): NodeState => ({ node, kind: 'replica' });
const dark = (node: string): NodeState => ({ node, kind: 'unknown', reason: 'no answer' });
const unasked = { ...guard, heir: undefined };

const move = { from: 'a', candidates: ['b', 'c'] };
const wanted = { move };

describe('R-ROLL-7: the next safe step towards one primary that everything follows', () => {
  const cases: [string, NodeState[], Partial<Parameters<typeof nextSwitchoverStep>[0]>, object][] = [
    ['nothing is wanted', [primary('a'), replica('b')], {}, { kind: 'done', primary: 'a' }],
    [
      'it is to move',
      [primary('a'), replica('b'), replica('c')],
      wanted,
      { kind: 'fence', node: 'a', heir: 'b' },
    ],
    [
      'only the second answers',
      [primary('a'), silent('b'), replica('c')],
      wanted,
      { kind: 'fence', heir: 'c' },
    ],
    [
      'what another one does is not known: nobody could take over',
      [primary('a'), replica('b'), dark('c')],
      wanted,
      { kind: 'wait' },
    ],
    ['its time is over', [primary('a'), replica('b'), dark('c')], {}, { kind: 'done', primary: 'a' }],
    ['no candidate answers', [primary('a'), silent('b'), down('c')], wanted, { kind: 'done', primary: 'a' }],
    ['a fence went no further', [primary('a', { guard }), replica('b')], {}, { kind: 'resume', node: 'a' }],
    [
      'fenced',
      [closed('a', { guard: unasked }), replica('b'), replica('c')],
      wanted,
      { kind: 'promote', node: 'b' },
    ],
    [
      'fenced by the one who looks, who has asked nobody yet: nobody needs to be stopped',
      [closed('a'), replica('b', { position: at(90) }), replica('c', { position: at(90) })],
      { unasked: true },
      { kind: 'resume', node: 'a' },
    ],
    [
      'fenced, and the first is behind for a moment',
      [closed('a', { guard: unasked }), replica('b', { position: at(90) }), replica('c')],
      { move, patient: true },
      { kind: 'wait' },
    ],
    [
      'fenced, and the first is behind for longer',
      [closed('a', { guard: unasked }), replica('b', { position: at(90) }), replica('c')],
      wanted,
      { kind: 'promote', node: 'c' },
    ],
    [
      'the first has died in the fence',
      [closed('a', { guard: unasked }), down('b'), replica('c')],
      wanted,
      { kind: 'promote', node: 'c' },
    ],
    [
      'nobody is left',
      [closed('a', { guard: unasked }), down('b'), down('c')],
      wanted,
      { kind: 'resume', node: 'a' },
    ],
    ['its time is over', [closed('a', { guard: unasked }), replica('b')], {}, { kind: 'resume', node: 'a' }],
    ['its time is over, and one was asked', [closed('a'), replica('b')], {}, { kind: 'restrain', node: 'b' }],
    [
      'another one would be promoted while the first may still be',
      [closed('a'), replica('b', { position: at(90) }), replica('c')],
      wanted,
      { kind: 'restrain', node: 'b' },
    ],
    [
      'a promotion was cut short',
      [closed('a'), down('b', { latest: 2, startsAs: 'primary' }), replica('c')],
      {},
      { kind: 'revive', node: 'b' },
    ],
    [
      'it is back, and its epoch has begun',
      [closed('a'), replica('b', { latest: 2, position: at(101) }), replica('c')],
      {},
      { kind: 'promote', node: 'b', begun: true },
    ],
    [
      'it does not come back',
      [closed('a'), down('b', { latest: 2, startsAs: 'primary' }), replica('c')],
      { hopeless: true },
      { kind: 'restrain', node: 'b' },
    ],
    [
      'promoted',
      [closed('a'), primary('b', { epoch: 2 })],
      wanted,
      { kind: 'rejoin', node: 'a', upstream: 'b' },
    ],
    [
      'one follows the former primary',
      [replica('a', { upstream: 'b' }), primary('b', { epoch: 2 }), replica('c')],
      {},
      { kind: 'rejoin', node: 'c', upstream: 'b' },
    ],
    [
      'another step brings a node back',
      [down('a', { ours: true }), primary('b')],
      { leave: ['a'] },
      { kind: 'done', primary: 'b' },
    ],
    ['somebody else has stopped a replica', [primary('a'), down('b')], {}, { kind: 'done', primary: 'a' }],
    [
      'somebody else has stopped the primary',
      [closed('a', { ours: false, guard: undefined }), replica('b')],
      {},
      { kind: 'wait', lost: 'a' },
    ],
    ['a node may take writes', [closed('a'), dark('b'), replica('c')], wanted, { kind: 'wait' }],
    ['two take writes', [primary('a'), primary('b')], wanted, { kind: 'split', primaries: ['a', 'b'] }],
    ['two were the primary', [closed('a'), closed('b', { epoch: 2 })], {}, { kind: 'resume', node: 'b' }],
  ];
  it.each(cases)('%s', (_what, nodes, rest, expected) => {
    expect(nextSwitchoverStep({ nodes, ...rest })).toMatchObject(expected);
  });
});

describe('R-SAGA-1: whether a run has left something in the middle', () => {
  it.each<[string, NodeState[], boolean]>([
    ['all is well', [primary('a'), replica('b')], false],
    [
      'others have stopped a primary that the former one had followed',
      [
        { node: 'a', kind: 'replica', guard, position: at(200), upstream: 'b', latest: 2 },
        closed('b', { epoch: 2, ours: false, guard: undefined }),
      ],
      false,
    ],
    [
      'others have started a fenced primary, which is a standby by its guard',
      [{ node: 'a', kind: 'replica', guard: unasked, position: at(100), latest: 1 }, replica('b')],
      true,
    ],
    [
      'who was to take over is no node of the cluster file',
      [closed('a', { guard: { ...guard, heir: 'z' } }), replica('b')],
      false,
    ],
    ['nobody leads after a fence', [closed('a', { guard }), replica('b')], true],
    ['a replica was stopped by a run', [primary('a'), down('b', { ours: true })], true],
    [
      'others have stopped the primary',
      [closed('a', { ours: false, guard: undefined }), replica('b')],
      false,
    ],
    ['others have stopped a replica', [primary('a'), down('b')], false],
    ['one may take writes still', [closed('a', { guard }), dark('b')], false],
    [
      'a replica follows another by choice',
      [primary('a'), replica('b'), replica('c', { upstream: 'b' })],
      false,
    ],
  ])('%s', (_, nodes, expected) => {
    expect(isCutOff(nodes)).toBe(expected);
  });
});
