import { describe, expect, it } from 'vitest';
import { isInterrupted, type NodeState } from '../../../core/switchover/next-step.js';
import { nextSwitchoverStep } from '../../../client/former-core-names.js';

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
const unreachable = (node: string): NodeState => ({ node, kind: 'unknown', reason: 'no answer' });
const noCandidate = { ...guard, heir: undefined };

const move = { from: 'a', candidates: ['b', 'c'] };
const wanted = { move };

describe('R-ROLL-7: choosing the next safe step toward a single primary', () => {
  const cases: [string, NodeState[], Partial<Parameters<typeof nextSwitchoverStep>[0]>, object][] = [
    [
      'is done if no switchover is requested',
      [primary('a'), replica('b')],
      {},
      { kind: 'done', primary: 'a' },
    ],
    [
      'fences the primary to start a switchover',
      [primary('a'), replica('b'), replica('c')],
      wanted,
      { kind: 'fence', node: 'a', heir: 'b' },
    ],
    [
      'chooses the candidate that responds',
      [primary('a'), silent('b'), replica('c')],
      wanted,
      { kind: 'fence', heir: 'c' },
    ],
    [
      "waits while a node's role is unknown",
      [primary('a'), replica('b'), unreachable('c')],
      wanted,
      { kind: 'wait' },
    ],
    [
      'keeps the primary on timeout',
      [primary('a'), replica('b'), unreachable('c')],
      {},
      { kind: 'done', primary: 'a' },
    ],
    [
      'keeps the primary if no candidate responds',
      [primary('a'), silent('b'), down('c')],
      wanted,
      { kind: 'done', primary: 'a' },
    ],
    [
      'resumes the primary after an incomplete fence',
      [primary('a', { guard }), replica('b')],
      {},
      { kind: 'resume', node: 'a' },
    ],
    [
      'promotes after the fence',
      [closed('a', { guard: noCandidate }), replica('b'), replica('c')],
      wanted,
      { kind: 'promote', node: 'b' },
    ],
    [
      'resumes the primary directly if this attempt requested no promotion',
      [closed('a'), replica('b', { position: at(90) }), replica('c', { position: at(90) })],
      { unasked: true },
      { kind: 'resume', node: 'a' },
    ],
    [
      'briefly waits for a lagging preferred candidate',
      [closed('a', { guard: noCandidate }), replica('b', { position: at(90) }), replica('c')],
      { move, patient: true },
      { kind: 'wait' },
    ],
    [
      'promotes the next candidate if the preferred one keeps lagging',
      [closed('a', { guard: noCandidate }), replica('b', { position: at(90) }), replica('c')],
      wanted,
      { kind: 'promote', node: 'c' },
    ],
    [
      'promotes the next candidate if the preferred one is down',
      [closed('a', { guard: noCandidate }), down('b'), replica('c')],
      wanted,
      { kind: 'promote', node: 'c' },
    ],
    [
      'resumes the primary if all candidates are down',
      [closed('a', { guard: noCandidate }), down('b'), down('c')],
      wanted,
      { kind: 'resume', node: 'a' },
    ],
    [
      'resumes the primary on timeout',
      [closed('a', { guard: noCandidate }), replica('b')],
      {},
      { kind: 'resume', node: 'a' },
    ],
    [
      'stops a candidate with a pending promotion after the deadline',
      [closed('a'), replica('b')],
      {},
      { kind: 'restrain', node: 'b' },
    ],
    [
      'stops a candidate with a pending promotion before promoting another',
      [closed('a'), replica('b', { position: at(90) }), replica('c')],
      wanted,
      { kind: 'restrain', node: 'b' },
    ],
    [
      'restarts a candidate that crashed during promotion',
      [closed('a'), down('b', { latest: 2, startsAs: 'primary' }), replica('c')],
      {},
      { kind: 'revive', node: 'b' },
    ],
    [
      'completes a promotion whose epoch has started',
      [closed('a'), replica('b', { latest: 2, position: at(101) }), replica('c')],
      {},
      { kind: 'promote', node: 'b', begun: true },
    ],
    [
      'gives up on a candidate that does not restart',
      [closed('a'), down('b', { latest: 2, startsAs: 'primary' }), replica('c')],
      { hopeless: true },
      { kind: 'restrain', node: 'b' },
    ],
    [
      'rejoins the old primary after promotion',
      [closed('a'), primary('b', { epoch: 2 })],
      wanted,
      { kind: 'rejoin', node: 'a', upstream: 'b' },
    ],
    [
      'repoints a replica that streams from the old primary',
      [replica('a', { upstream: 'b' }), primary('b', { epoch: 2 }), replica('c')],
      {},
      { kind: 'rejoin', node: 'c', upstream: 'b' },
    ],
    [
      'ignores a node that another step restarts',
      [down('a', { ours: true }), primary('b')],
      { leave: ['a'] },
      { kind: 'done', primary: 'b' },
    ],
    ['ignores an externally stopped replica', [primary('a'), down('b')], {}, { kind: 'done', primary: 'a' }],
    [
      'waits if the primary was stopped externally',
      [closed('a', { ours: false, guard: undefined }), replica('b')],
      {},
      { kind: 'wait', lost: 'a' },
    ],
    [
      'does not promote while another node might accept writes',
      [closed('a'), unreachable('b'), replica('c')],
      wanted,
      { kind: 'wait' },
    ],
    ['reports a split brain', [primary('a'), primary('b')], wanted, { kind: 'split', primaries: ['a', 'b'] }],
    [
      'resumes the stopped primary with the latest epoch',
      [closed('a'), closed('b', { epoch: 2 })],
      {},
      { kind: 'resume', node: 'b' },
    ],
  ];
  it.each(cases)('%s', (_what, nodes, rest, expected) => {
    expect(nextSwitchoverStep({ nodes, ...rest })).toMatchObject(expected);
  });
});

describe('R-SAGA-1: detecting an interrupted switchover', () => {
  it.each<[string, NodeState[], boolean]>([
    ['a healthy cluster', [primary('a'), replica('b')], false],
    [
      'a new primary that was stopped externally after the old one rejoined',
      [
        { node: 'a', kind: 'replica', guard, position: at(200), upstream: 'b', latest: 2 },
        closed('b', { epoch: 2, ours: false, guard: undefined }),
      ],
      false,
    ],
    [
      'a fenced primary that was restarted externally as a standby',
      [{ node: 'a', kind: 'replica', guard: noCandidate, position: at(100), latest: 1 }, replica('b')],
      true,
    ],
    [
      'a candidate that is missing from the cluster file',
      [closed('a', { guard: { ...guard, heir: 'z' } }), replica('b')],
      false,
    ],
    ['no primary after a fence', [closed('a', { guard }), replica('b')], true],
    ['a replica was stopped by a run', [primary('a'), down('b', { ours: true })], true],
    ['an externally stopped primary', [closed('a', { ours: false, guard: undefined }), replica('b')], false],
    ['an externally stopped replica', [primary('a'), down('b')], false],
    ['a node that might still accept writes', [closed('a', { guard }), unreachable('b')], false],
    ['a cascading replica', [primary('a'), replica('b'), replica('c', { upstream: 'b' })], false],
  ])('%s', (_, nodes, expected) => {
    expect(isInterrupted(nodes)).toBe(expected);
  });
});
