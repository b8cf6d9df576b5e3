import { describe, expect, it } from 'vitest';
import { declaredSpecialReplicas, markSpecialReplicas } from '../../../core/special-replicas.js';
import { allPass, evaluateGates } from '../../../core/gates/evaluate.js';
import type { Gate } from '../../../core/gates/gate.js';
import { type NodeState, selectStep } from '../../../core/switchover/next-step.js';
import { drainCandidates } from '../../../core/kinds/node-drain/plan.js';
import { nextStep } from '../../../core/kinds/rolling-upgrade/next-step.js';
import { planRollingUpgrade } from '../../../core/kinds/rolling-upgrade/plan.js';
import { type SpecialReplica, known, type NodeView } from '../../../core/view.js';
import { at, unread, sampleCluster, samplePlanInput, sampleView } from './sample.js';

const cascade: SpecialReplica = { reason: 'follows pg-2', follows: 'pg-2' };
const late: SpecialReplica = { reason: 'applies with a delay of 1h', follows: 'pg-1', late: true };
/** The observed state of each kind of non-promotable replica. */
const following: Partial<NodeView> = { upstream: known('pg-2'), inSync: known(false), aside: cascade };
const delayed: Partial<NodeView> = {
  upstream: unread,
  inSync: unread,
  lag: known(1e12),
  epoch: known(2),
  aside: late,
};
const tagged: Partial<NodeView> = { aside: { reason: 'has the tag nofailover' } };
const kinds = { following, delayed, tagged };

describe('R-ROLL-1: non-promotable replicas', () => {
  it.each(Object.entries(kinds))('%s: is noted in the plan, but is no blocker or candidate', (_, change) => {
    const plan = planRollingUpgrade(samplePlanInput({ view: sampleView({ 'pg-3': change }) }));
    expect(plan.refusals).toEqual([]);
    const move = plan.steps.find((s) => s.action.kind === 'switchover');
    expect(move?.action).toMatchObject({ candidates: ['pg-2'] });
    expect(plan.notes.join()).toMatch(new RegExp(`pg-3 ${change.aside?.reason ?? ''}.* after`));
  });

  it('rejects a cluster with no promotable replica and lists the reasons', () => {
    const view = sampleView({ 'pg-2': tagged, 'pg-3': delayed });
    const [refusal] = planRollingUpgrade(samplePlanInput({ view })).refusals;
    expect(refusal?.code).toBe('NO_SUCCESSOR');
    expect(refusal?.message).toMatch(/pg-2 has the tag nofailover; pg-3 applies with a delay of 1h/);
  });

  it.each(Object.entries(kinds))('%s: is never chosen as a promotion candidate', (_, change) => {
    const targets = { 'pg-1': '17.10', 'pg-2': '17.10', 'pg-3': '17.10' };
    const version = known('17.10');
    const view = sampleView({ 'pg-2': { version }, 'pg-3': { ...change, version } });
    const rest = { targets, progress: [], skipped: [], preferredPrimaries: ['pg-3'] };
    expect(nextStep({ view, ...rest })).toMatchObject({ kind: 'switchover', candidates: ['pg-2'] });
    expect(drainCandidates(sampleView({ 'pg-3': change }).groups[0] as never, 'pg-1').candidates).toEqual([
      'pg-2',
    ]);
  });

  const gates: Gate[] = [
    { gate: 'others-in-sync', node: 'pg-2', maxLag: 0, except: [] },
    { gate: 'lag-zero', node: 'pg-3' },
    { gate: 'caught-up', node: 'pg-3' },
    { gate: 'soak-held', node: 'pg-3', forMs: 100 },
    { gate: 'replicas-follow', group: 'default', primary: 'pg-1', replicas: ['pg-3'] },
  ];
  const judged = (change: Partial<NodeView>) =>
    evaluateGates(gates, sampleView({ 'pg-3': change }), {
      now: at(50),
      maxAgeMs: 5000,
      drained: [],
      heldSince: { 'pg-3': at(-1000) },
    });

  it.each(Object.entries(kinds))('%s: is exempt from gates that it cannot meet', (_, change) => {
    expect(judged(change).filter((v) => v.verdict !== 'pass')).toEqual([]);
    // The same state blocks the run on an ordinary replica.
    if (change !== tagged) expect(allPass(judged({ ...change, aside: undefined }))).toBe(false);
  });

  it('requires a cascading replica to stream from its upstream and catch up', () => {
    expect(judged({ ...following, upstream: known(undefined) }).map((v) => v.verdict)).toContain('hold');
    expect(judged({ ...following, lag: known(5) }).map((v) => v.verdict)).toContain('hold');
  });

  it('marks a node with promote: never as non-promotable', () => {
    const cluster = sampleCluster();
    const nodes = cluster.nodes.map((n) => (n.id === 'pg-3' ? { ...n, promote: 'never' as const } : n));
    const view = markSpecialReplicas(sampleView(), declaredSpecialReplicas({ nodes }));
    expect(view.groups[0]?.nodes.map((n) => n.aside?.reason)).toEqual([
      undefined,
      undefined,
      /promote: never/,
    ]);
    expect(markSpecialReplicas(sampleView(), {})).toEqual(sampleView());
  });
});

describe('R-ROLL-7: a switchover preserves cascading replication', () => {
  const position = { offset: 1, text: '1' };
  const replica = (node: string, upstream: string): NodeState => ({
    node,
    kind: 'replica',
    position,
    upstream,
  });
  const primary: NodeState = { node: 'a', kind: 'primary', epoch: 2 };
  const down: NodeState = {
    node: 'b',
    kind: 'down',
    was: 'replica',
    startsAs: 'replica',
    epoch: 2,
    ours: false,
  };
  const asides = { c: { reason: 'follows b', follows: 'b' } };

  it("keeps a replica's upstream unless the upstream is lost", () => {
    const nodes = [primary, replica('b', 'a'), replica('c', 'b')];
    expect(selectStep({ nodes, asides })).toMatchObject({ kind: 'done' });
    expect(selectStep({ nodes })).toMatchObject({ kind: 'rejoin', node: 'c', upstream: 'a' });
    const beside = { nodes: [primary, down, replica('c', 'b')], asides };
    expect(selectStep({ ...beside, leave: ['b'] })).toMatchObject({ kind: 'done' });
    expect(selectStep(beside)).toMatchObject({ kind: 'rejoin', node: 'c', upstream: 'a' });
  });

  it('rejoins a replica that rollgate stopped to its previous upstream', () => {
    const nodes: NodeState[] = [primary, replica('b', 'a'), { ...down, node: 'c', ours: true }];
    expect(selectStep({ nodes, asides })).toMatchObject({ kind: 'rejoin', node: 'c', upstream: 'b' });
  });
});
