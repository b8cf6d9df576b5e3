import { ClusterSpec, type Ending, type Plan } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import type { UpgradeRunState } from '../../../core/kinds/rolling-upgrade/types.js';
import { awaitingApproval, withOutcome, running } from '../status.js';

/* Fixtures for a rolling upgrade of the two-node cluster `orders`: its plan and run states. */

export const cluster = ClusterSpec.parse({
  name: 'orders',
  system: 'postgres',
  nodes: [
    { id: 'pg-1', address: 'db-1.example:5432', host: { kind: 'local' } },
    { id: 'pg-2', address: 'db-2.example:5432', host: { kind: 'local' } },
  ],
});

const upgrade = RollingUpgradeSpec.parse({ name: 'orders-17.10', cluster: 'orders', to: '17.10' });

export const plan: Plan = {
  kind: 'possible',
  hash: '0123456789abcdef',
  cluster: 'orders',
  system: 'postgres',
  target: '17.10',
  nodes: [
    { id: 'pg-1', group: 'default', role: 'primary', from: '17.5', to: '17.10' },
    { id: 'pg-2', group: 'default', role: 'replica', from: '17.5', to: '17.10' },
  ],
  steps: [],
  refusals: [],
  windows: [],
  notes: [],
  observedAt: '2026-01-01T00:00:00.000Z',
};

const at = (seconds: number): string => new Date(Date.UTC(2026, 0, 1, 0, 0, seconds)).toISOString();

/** Returns the state of a run that is draining its first replica. */
export function rolling(changes: Partial<UpgradeRunState> = {}): UpgradeRunState {
  return {
    schemaVersion: 1,
    kind: 'RollingUpgrade',
    run: {
      id: '7f3c1c1e-0000-4000-8000-000000000001',
      workflowId: 'rollgate/orders',
      name: 'orders-17.10',
      cluster: 'orders',
      system: 'postgres',
      startedAt: at(0),
    },
    spec: { cluster, upgrade },
    plan,
    status: running(),
    direction: 'forward',
    step: 'replace/pg-2',
    steps: [{ id: 'replace/pg-2', title: 'Replace pg-2', startedAt: at(1) }],
    nodes: [
      {
        id: 'pg-1',
        group: 'default',
        from: '17.5',
        to: '17.10',
        roleBefore: 'primary',
        status: 'pending',
        version: '17.5',
        lag: 0,
      },
      {
        id: 'pg-2',
        group: 'default',
        from: '17.5',
        to: '17.10',
        roleBefore: 'replica',
        status: 'draining',
        version: '17.5',
        lag: 4096,
      },
    ],
    gates: [
      {
        name: 'cluster-healthy',
        verdict: 'pass',
        observed: '2 of 2 serve',
        required: 'all serve',
        at: at(1),
      },
      {
        name: 'lag-zero',
        node: 'pg-2',
        verdict: 'hold',
        observed: 'lag 4096',
        required: 'lag 0',
        at: at(2),
      },
    ],
    switchovers: [],
    switches: [],
    backups: [],
    borrowed: [],
    compensations: [],
    decisions: [],
    timeline: [
      { at: at(0), kind: 'step', text: 'plan 0123456789abcdef is possible' },
      { at: at(1), kind: 'node', step: 'replace/pg-2', node: 'pg-2', text: 'pg-2 draining' },
    ],
    samples: [],
    approved: [],
    skipped: [],
    leftUndone: [],
    faults: [],
    resumeHint: 'rollgate watch orders',
    ...changes,
  };
}

export function waiting(): UpgradeRunState {
  const step = 'switchover/default';
  const approval = { step, title: 'Switch over from pg-1', since: at(3), expiresAt: at(50) };
  return rolling({ step, status: awaitingApproval(approval) });
}

export function ended(outcome: Ending, changes: Partial<UpgradeRunState> = {}): UpgradeRunState {
  const state = rolling({
    step: undefined,
    timeline: [...rolling().timeline, { at: at(9), kind: 'step', text: `run ${outcome}` }],
    ...changes,
  });
  return withOutcome(state, outcome, at(9));
}
