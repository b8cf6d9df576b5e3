import { describe, expect, it } from 'vitest';
import { planNodeDrain, drainCandidates } from '../../../core/kinds/node-drain/plan.js';
import {
  planRollingUpgrade,
  type UpgradePlanInput as PlanInput,
} from '../../../core/kinds/rolling-upgrade/plan.js';
import type { Plan } from '../../../core/plan/plan.js';
import { NodeDrainSpec } from '../../../core/kinds/node-drain/spec.js';
import type { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { known } from '../../../core/view.js';
import { sampleCluster, samplePlanInput, sampleUpgrade, sampleView } from './sample.js';

function drain(node: string, change: Partial<PlanInput> = {}, accept: readonly string[] = []): Plan {
  const spec = NodeDrainSpec.parse({ name: 'd', cluster: 'orders', node, accept });
  return planNodeDrain({ ...samplePlanInput({ artifacts: [], ...change }), drain: spec });
}

const codes = (plan: Plan): string[] => plan.refusals.map((r) => r.code);

describe('R-ROLL-4: planning a drain', () => {
  it('needs no artifact, and switches over before draining a primary', () => {
    const replica = drain('pg-2', { cluster: { ...sampleCluster(), artifacts: {} } });
    expect(replica).toMatchObject({ kind: 'possible', refusals: [], target: 'pg-2' });
    expect(replica.steps.map((s) => s.id)).toEqual(['prepare', 'drain/pg-2', 'rejoin/pg-2']);
    expect(drain('pg-1').steps.map((s) => s.id)).toContain('switchover/default');
  });

  it('R-PLAN-2: is refused if another node lags, but not if the node to drain does', () => {
    const behind = { inSync: known(false), lag: known(99_000_000) };
    expect(codes(drain('pg-2', { view: sampleView({ 'pg-3': behind }) }))).toEqual(['NOT_IN_SYNC']);
    expect(drain('pg-2', { view: sampleView({ 'pg-2': behind }) }).kind).toBe('possible');
  });

  it('R-PLAN-2: rejects a primary that cannot be switched over or restarted', () => {
    const capabilities = { switchover: undefined, probe: true, backup: false };
    const fixed = drain('pg-1', { capabilities });
    expect(codes(fixed)).toEqual(['SWITCHOVER_UNSUPPORTED']);
    expect(fixed.refusals[0]?.remedy).toMatch(/manually.*pg-1/);
    expect(drain('pg-2', { capabilities }).kind).toBe('possible');
    expect(codes(drain('pg-1', { installed: {} }))).toEqual(['NOT_INSTALLED']);
    expect(drain('pg-2', { installed: {} }).kind).toBe('possible');
  });

  it('requires a durability risk to be acknowledged', () => {
    const window = { name: 'sole', risk: 'a commit is on pg-1 alone', borrow: [] };
    const stop = { verdict: 'hold', evidence: 'a commit needs it', window } as const;
    const view = sampleView({ 'pg-2': { stop } });
    expect(drain('pg-2', { view }).refusals).toMatchObject([{ code: 'NO_QUORUM', acceptAs: 'sole' }]);
    expect(drain('pg-2', { view }, ['sole'])).toMatchObject({
      kind: 'possible',
      windows: [{ name: 'sole' }],
    });
  });

  it('chooses a candidate that is no newer than the other replicas', () => {
    const [group] = sampleView({ 'pg-2': { version: known('17.10') } }).groups;
    if (!group) throw new Error('no group');
    expect(drainCandidates(group, 'pg-1')).toEqual({ version: '17.5', candidates: ['pg-3'] });
  });
});

describe('install: by-caller', () => {
  it('needs no artifact and tells the operator to install the version', () => {
    const upgrade: RollingUpgradeSpec = sampleUpgrade({ install: 'by-caller' });
    const input = samplePlanInput({ upgrade, artifacts: [] });
    const plan = planRollingUpgrade(input);
    expect(plan.kind).toBe('possible');
    const step = plan.steps.find((s) => s.id === 'replace/pg-2');
    expect(step?.effects.join()).toMatch(/17\.10 on pg-2.*rollgate rejoin/);
    expect(step?.gates).not.toContain('artifact-verified');
    expect(planRollingUpgrade({ ...input, upgrade: sampleUpgrade() }).kind).toBe('refused');
  });
});
