import { describe, expect, it } from 'vitest';
import {
  planRollingUpgrade,
  type UpgradePlanInput as PlanInput,
} from '../../../core/kinds/rolling-upgrade/plan.js';
import { known } from '../../../core/view.js';
import { at, node, sampleCluster, samplePlanInput, sampleUpgrade, sampleView } from './sample.js';

const hash = (change: Partial<PlanInput> = {}): string => planRollingUpgrade(samplePlanInput(change)).hash;

/** Returns a deep copy with the keys of every object in reverse order. */
function reversed<T>(value: T): T {
  if (Array.isArray(value)) return (value as unknown[]).map(reversed) as T;
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).reverse();
  return Object.fromEntries(entries.map(([k, v]) => [k, reversed<unknown>(v)])) as T;
}

const window = (risk: string, value: string) => ({
  verdict: 'hold' as const,
  evidence: 'needed',
  window: { name: 'no-standby', risk, borrow: [{ node: 'pg-1', setting: 'names', value }] },
});
const accepting = sampleUpgrade({ accept: ['no-standby'] });

describe('R-PLAN-1: the hash is stable while the decisions are the same', () => {
  const cluster = sampleCluster();
  it.each<{ why: string; change: Partial<PlanInput> }>([
    { why: 'planned again', change: {} },
    { why: 'observed later', change: { view: sampleView({}, {}, { observedAt: at(3_600_000) }) } },
    {
      why: 'with lag that reorders the replicas',
      change: { view: sampleView({ 'pg-2': { lag: known(48_123) } }) },
    },
    {
      why: 'with different positions, transactions and start times',
      change: {
        view: sampleView({
          'pg-1': {
            position: known({ offset: 9, text: '0/9' }),
            inFlight: known({ count: 3, oldestMs: 7 }),
            startedAt: known(at(0)),
          },
        }),
      },
    },
    { why: 'with the keys of the cluster file in another order', change: { cluster: reversed(cluster) } },
    {
      why: 'with the keys of the whole spec in another order',
      change: { upgrade: reversed(sampleUpgrade()) },
    },
    {
      why: 'with the nodes of the file in another order',
      change: { cluster: { ...cluster, nodes: [...cluster.nodes].reverse() } },
    },
    {
      why: 'with the nodes observed in another order',
      change: { view: sampleView({}, { nodes: [node('pg-3'), node('pg-1'), node('pg-2')] }) },
    },
    {
      why: 'with an additional unused artifact',
      change: {
        cluster: {
          ...cluster,
          artifacts: { ...cluster.artifacts, '17.11': { path: '/x', sha256: 'c'.repeat(64) } },
        },
      },
    },
  ])('$why', ({ change }) => {
    expect(hash(change)).toBe(hash());
  });

  it('lag can still change the order of the steps', () => {
    const { steps } = planRollingUpgrade(
      samplePlanInput({ view: sampleView({ 'pg-2': { lag: known(48_123) } }) }),
    );
    expect(steps.map((s) => s.id).slice(1, 3)).toEqual(['replace/pg-3', 'replace/pg-2']);
  });

  it('no sentence is part of the hashed data', () => {
    let hashed = '';
    const view = sampleView({
      'pg-2': { stop: window('a crash loses writes', '') },
      'pg-3': { aside: { reason: 'is a delayed replica' } },
    });
    hash({ upgrade: accepting, view, digest: (text) => (hashed = text) });
    expect(hashed).toContain('"replace/pg-3"');
    expect(hashed.match(/"[^"]* [^"]*"/g)).toBeNull();
  });

  it('with a reworded risk', () => {
    const view = (risk: string) => sampleView({ 'pg-2': { stop: window(risk, '') } });
    expect(hash({ upgrade: accepting, view: view('up to 5 bytes') })).toBe(
      hash({ upgrade: accepting, view: view('up to 6 bytes') }),
    );
  });
});

describe('R-PLAN-1: the hash changes with every decision', () => {
  const cluster = sampleCluster();
  const differing: readonly { why: string; change: Partial<PlanInput> }[] = [
    { why: 'another target', change: { upgrade: sampleUpgrade({ to: '17.11' }) } },
    { why: 'another current version', change: { view: sampleView({ 'pg-2': { version: known('17.6') } }) } },
    {
      why: 'a node that is already upgraded',
      change: { view: sampleView({ 'pg-2': { version: known('17.10') } }) },
    },
    {
      why: 'another primary',
      change: {
        view: sampleView(
          {
            'pg-1': { role: known('replica'), upstream: known('pg-2') },
            'pg-2': { role: known('primary'), upstream: known(undefined) },
            'pg-3': { upstream: known('pg-2') },
          },
          { primaries: ['pg-2'] },
        ),
      },
    },
    {
      why: 'another cluster identity',
      change: {
        view: sampleView({
          'pg-1': { identity: known('1') },
          'pg-2': { identity: known('1') },
          'pg-3': { identity: known('1') },
        }),
      },
    },
    {
      why: 'another address',
      change: {
        cluster: { ...cluster, nodes: cluster.nodes.map((n) => ({ ...n, address: `${n.id}.other:5432` })) },
      },
    },
    {
      why: 'another artifact',
      change: {
        cluster: {
          ...cluster,
          artifacts: { ...cluster.artifacts, '17.10': { path: '/opt/17.10', sha256: 'd'.repeat(64) } },
        },
      },
    },
    {
      why: 'another rollback artifact',
      change: {
        cluster: {
          ...cluster,
          artifacts: { ...cluster.artifacts, '17.5': { path: '/opt/17.5', sha256: 'd'.repeat(64) } },
        },
      },
    },
    {
      why: 'another approval',
      change: { upgrade: sampleUpgrade({ approvals: { before: ['switchover'] } }) },
    },
    { why: 'another soak time', change: { upgrade: sampleUpgrade({ soak: '20s' }) } },
    { why: 'another timeout', change: { upgrade: sampleUpgrade({ timeouts: { switchover: '7s' } }) } },
    { why: 'an external updater', change: { upgrade: sampleUpgrade({ install: 'by-caller' }) } },
    { why: 'no probe', change: { upgrade: sampleUpgrade({ probe: { enabled: false } }) } },
    { why: 'other routing', change: { cluster: { ...cluster, routing: { kind: 'proxy' } } } },
    {
      why: 'an acknowledged risk',
      change: { upgrade: accepting, view: sampleView({ 'pg-2': { stop: window('some', '') } }) },
    },
    {
      why: 'another temporary override',
      change: { upgrade: accepting, view: sampleView({ 'pg-2': { stop: window('some', 'ANY 1 (*)') } }) },
    },
    { why: 'a failed check', change: { view: sampleView({ 'pg-3': { inSync: known(false) } }) } },
    {
      why: 'a failed check on another node',
      change: { view: sampleView({ 'pg-2': { inSync: known(false) } }) },
    },
    { why: 'another name', change: { cluster: { ...cluster, name: 'billing' } } },
  ];

  it.each(differing)('$why', ({ change }) => {
    expect(hash(change)).not.toBe(hash());
  });

  it('each change produces a distinct hash', () => {
    const all = [hash(), ...differing.map(({ change }) => hash(change))];
    expect(new Set(all).size).toBe(all.length);
  });

  it('is the first 16 characters of the supplied digest', () => {
    expect(hash({ digest: () => 'f'.repeat(64) })).toBe('f'.repeat(16));
  });
});
