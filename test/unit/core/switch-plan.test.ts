import { describe, expect, it } from 'vitest';
import { planRollingUpgrade, upgradeStage } from '../../../core/kinds/rolling-upgrade/plan.js';
import {
  planVersionSwitch,
  type SwitchPlanInput,
  switchStage,
} from '../../../core/kinds/version-switch/plan.js';
import { planPipeline } from '../../../core/pipeline/plan.js';
import type { ObservedStage } from '../../../core/pipeline/projection.js';
import { describePipelinePlan, describePlan } from '../../../core/plan/describe.js';
import type { Plan, VersionRules } from '../../../core/plan/plan.js';
import { VersionSwitchSpec } from '../../../core/kinds/version-switch/spec.js';
import { known, type NodeView, type Observed } from '../../../core/view.js';
import { unread, ids, leveledPlanInput, levelRules, sampleUpgrade, sampleView, sha256 } from './sample.js';

/** Release 1.0 supports only the old feature level, 1.1 supports both, and 1.2 only the new one. */
const rules: VersionRules = {
  ...levelRules,
  levels: undefined,
  rows: [],
  understands: { '1.0': ['1'], '1.1': ['1', '2'], '1.2': ['2'] },
};

type BaseInput = Omit<SwitchPlanInput, 'versionSwitch'>;

interface Cluster {
  readonly version?: string;
  readonly level?: string;
  readonly understands?: readonly string[];
  readonly lowers?: boolean;
  readonly changes?: Readonly<Record<string, Partial<NodeView>>>;
  readonly active?: Observed<string>;
}

/** Returns plan input for three nodes whose feature level changes by command. Hosts have every version. */
function baseInput({
  version = '1.1.0',
  level = '1',
  lowers = true,
  changes = {},
  ...more
}: Cluster = {}): BaseInput {
  const { understands = rules.understands?.[version.slice(0, 3)] ?? [] } = more;
  const view = sampleView(
    Object.fromEntries(
      ids.map((id) => [
        id,
        {
          version: known(version),
          featureLevel: known(level),
          understands: known(understands),
          levelSince: known({ offset: 7, text: '7' }),
          ...changes[id],
        },
      ]),
    ),
    { featureLevel: { active: more.active ?? known(level), downgrade: known(undefined) } },
  );
  const input = leveledPlanInput({ view, rules });
  const versions = ['1.0.0', '1.1.0', '1.1.1', '1.2.0'];
  return {
    ...input,
    cluster: {
      ...input.cluster,
      artifacts: Object.fromEntries(versions.map((v) => [v, { path: `/opt/${v}`, sha256: 'a'.repeat(64) }])),
    },
    artifacts: ids.flatMap((node) =>
      versions.map((v) => ({ node, version: v, state: { kind: 'ok', sha256: 'a'.repeat(64) } as const })),
    ),
    capabilities: {
      switchover: 'fence',
      probe: true,
      backup: false,
      versionSwitch: { kind: 'by-command', lowers },
    },
  };
}

const switchTo = (to: string, spec: Record<string, unknown> = {}): VersionSwitchSpec =>
  VersionSwitchSpec.parse({ name: `level-${to}`, cluster: 'orders', to, ...spec });
const plan = (cluster: Cluster = {}, to = '2', spec = {}): Plan =>
  planVersionSwitch({ ...baseInput(cluster), versionSwitch: switchTo(to, spec) });
const refusals = ({ refusals: all }: Plan): (string | undefined)[][] => all.map((r) => [r.code, r.node]);

describe('R-SWITCH-1: planning a version switch by command', () => {
  it('has a single step between prepare and finish', () => {
    const made = plan({}, '2', { burnIn: '10m' });
    expect(made).toMatchObject({ kind: 'possible', levels: { from: '1', to: '2' }, refusals: [] });
    expect(made.steps.map((s) => [s.id, s.reversibility, s.approval])).toEqual([
      ['prepare', 'free', false],
      ['switch', 're-roll', true],
      ['finish', 'free', false],
    ]);
    expect(made.steps[1]?.gates).toEqual([
      'cluster-healthy',
      'one-primary',
      'no-obstacles',
      'feature-level-understood',
      'feature-level-active',
      'soak-held',
      'feature-level-position',
    ]);
    expect(made.pointOfNoReturn).toBeUndefined();
    const text = describePlan(made, undefined, { verbose: true });
    expect(text).toMatch(/^Version switch .*orders.*level 2: ready/);
    expect(text).toMatch(/2\. .*from 1 to 2/);
    expect(text).toMatch(/healthy for 10m/);
    expect(text).toMatch(/Approvals: .*before switch/);
  });

  it('R-SWITCH-3: is the point of no return if the system cannot downgrade', () => {
    const made = plan({ lowers: false });
    expect([made.kind, made.pointOfNoReturn]).toEqual(['possible', 'switch']);
    expect(describePlan(made, undefined, { verbose: true })).toMatch(/cannot be rolled back to 1/);
  });

  it('R-SAGA-3: gives different plans different hashes', () => {
    const hashes = [plan(), plan({ lowers: false }), plan({}, '2', { approval: false })].map((p) => p.hash);
    expect(new Set(hashes).size).toBe(3);
    expect(plan().hash).toBe(plan().hash);
  });

  it('R-PLAN-3: is done only if every node reports the target level', () => {
    expect(plan({ level: '2' }).kind).toBe('done');
    const one = plan({ level: '2', changes: { 'pg-3': { featureLevel: known('1') } } });
    expect(refusals(one)).toEqual([['LEVELS_DIFFER', undefined]]);
  });
});

describe('R-PLAN-2: a version switch is refused', () => {
  it.each([
    ['a node does not support the level', { changes: { 'pg-2': { understands: known(['1']) } } }],
    ["a node's supported levels are unreadable", { changes: { 'pg-2': { understands: unread } } }],
    ['a node does not report supported levels', { changes: { 'pg-2': { understands: undefined } } }],
  ] as const)('%s', (_, cluster) => {
    const made = plan(cluster);
    expect(refusals(made)).toEqual([['LEVEL_NOT_UNDERSTOOD', 'pg-2']]);
    expect(made.refusals[0]?.message).toContain('pg-2 runs 1.1.0');
    expect(made.steps).toEqual([]);
  });

  it.each([
    ['an unsupported downgrade', { level: '2', lowers: false }, '1', 'LEVEL_DOWNGRADE'],
    ['a feature level that is not known', { active: unread }, '2', 'FEATURE_LEVEL_UNKNOWN'],
    ['an unparsable feature level', { level: 'IV3' }, '2', 'FEATURE_LEVEL_UNKNOWN'],
    ['a node that is down', { changes: { 'pg-3': { reachable: known(false) } } }, '2', 'NODE_UNREACHABLE'],
    ['a replica that is behind', { changes: { 'pg-3': { inSync: known(false) } } }, '2', 'NOT_IN_SYNC'],
  ] as const)('%s', (_, cluster, to, code) => {
    expect(refusals(plan(cluster, to)).map(([c]) => c)).toEqual([code]);
  });

  it('the system raises its feature level automatically or has none', () => {
    const of = (change: Partial<BaseInput>): Plan =>
      planVersionSwitch({ ...baseInput(), ...change, versionSwitch: switchTo('2') });
    const others = { switchover: 'transfer', probe: true, backup: true } as const;
    const byLast = of({
      rules: levelRules,
      capabilities: { ...others, versionSwitch: { kind: 'by-last-node', lowers: true } },
    });
    expect(refusals(byLast)).toEqual([['SWITCH_BY_LAST_NODE', undefined]]);
    expect(byLast.refusals[0]?.remedy).toContain('RollingUpgrade');
    expect(refusals(of({ capabilities: others }))).toEqual([['NO_FEATURE_LEVELS', undefined]]);
  });
});

describe('R-PLAN-2: a rolling upgrade requires support for the active feature level', () => {
  const upgrade = (to: string, cluster: Cluster, change: Partial<BaseInput> = {}): Plan =>
    planRollingUpgrade({ ...baseInput(cluster), ...change, upgrade: sampleUpgrade({ to }) });

  it('rejects a target version that does not support the level', () => {
    const made = upgrade('1.2.0', {});
    expect(refusals(made)).toEqual([['LEVEL_NOT_UNDERSTOOD', undefined]]);
    expect(made.refusals[0]?.message).toMatch(/level 1.*target version 1\.2\.0.*: 2\)/);
    expect(upgrade('1.2.0', { level: '2' })).toMatchObject({
      kind: 'possible',
      understands: { '1.1.0': ['1', '2'], '1.2.0': ['2'] },
    });
  });

  it('rejects a rollback version that does not support the level', () => {
    const made = upgrade('1.2.0', { level: '2', understands: ['1'] });
    expect(made.refusals.map((r) => r.message)).toEqual([/level 2.*rollback version 1\.1\.0.*: 1\)/]);
  });

  it('rejects a target with undeclared support unless its series is already running', () => {
    const silent = { rules: { ...rules, understands: undefined } };
    expect(refusals(upgrade('1.2.0', { level: '2' }, silent))).toEqual([['LEVEL_NOT_UNDERSTOOD', undefined]]);
    expect(upgrade('1.1.1', {}, silent).kind).toBe('possible');
  });

  it('checks the level again before each node', () => {
    const step = upgrade('1.2.0', { level: '2' }).steps.find((s) => s.id === 'replace/pg-2');
    expect(step?.gates).toContain('version-understands-level');
  });
});

describe('R-SWITCH-5: an expand, switch and contract pipeline', () => {
  const of = (cluster: Cluster): ObservedStage[] => {
    const found = baseInput(cluster);
    return [
      upgradeStage(sampleUpgrade({ name: 'expand', to: '1.1.0' }), found),
      switchStage(switchTo('2'), found),
      upgradeStage(sampleUpgrade({ name: 'contract', to: '1.2.0' }), found),
    ];
  };

  it('is planned in full from one observation', () => {
    const made = planPipeline(of({ version: '1.0.0' }), sha256);
    expect(made.stages.flatMap((s) => s.plan.refusals)).toEqual([]);
    expect(made).toMatchObject({ kind: 'possible', pointOfNoReturn: undefined });
    expect(describePipelinePlan(made)).toMatch(/Version switch .*orders.*level 2/);
    const final = planPipeline(of({ version: '1.0.0', lowers: false }), sha256);
    expect(final.pointOfNoReturn).toEqual({ stage: 'level-2', step: 'switch' });
  });

  it('is refused if the switch is missing or comes first', () => {
    const [expand, change, contract] = of({ version: '1.0.0' });
    if (!expand || !change || !contract) throw new Error('three stages');
    const codes = (stages: ObservedStage[]): string[][] =>
      planPipeline(stages, sha256).stages.map((s) => s.plan.refusals.map((r) => r.code));
    expect(codes([expand, contract])).toEqual([[], ['LEVEL_NOT_UNDERSTOOD']]);
    expect(codes([change])).toEqual([ids.map(() => 'LEVEL_NOT_UNDERSTOOD')]);
  });
});
