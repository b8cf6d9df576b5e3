import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Pair } from '../../../core/kinds/major-upgrade/migration.js';
import { planPipeline } from '../../../core/pipeline/plan.js';
import type { ObservedStage } from '../../../core/pipeline/projection.js';
import { describePipelinePlan } from '../../../core/plan/describe.js';
import { ClusterSpec } from '../../../core/spec.js';
import { StorageMigrationSpec } from '../../../core/kinds/major-upgrade/spec.js';
import type { Obstacle } from '../../../core/view.js';
import { observedAt, samplePlanInput, sampleUpgrade } from './sample.js';
import { upgradeStage } from '../../../core/kinds/rolling-upgrade/plan.js';
import { migrationStage } from '../../../core/kinds/major-upgrade/stage.js';

const digest = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Returns plan input in which every host also has artifacts for `versions`. */
const input = (...versions: string[]) => {
  const { artifacts, ...rest } = samplePlanInput();
  const more = artifacts.flatMap((a) => versions.map((version) => ({ ...a, version })));
  const declared = Object.fromEntries(
    versions.map((v) => [v, { path: `/opt/${v}`, sha256: 'c'.repeat(64) }]),
  );
  return {
    ...rest,
    cluster: { ...rest.cluster, artifacts: { ...rest.cluster.artifacts, ...declared } },
    artifacts: [...artifacts, ...more],
  };
};

const upgrades = (seen: ReturnType<typeof input>, ...targets: string[]): ObservedStage[] =>
  targets.map((to) => upgradeStage(sampleUpgrade({ name: `to-${to}`, to }), seen));

/** Returns a major upgrade stage from the sample cluster, which currently runs 17.5, to orders-18. */
function migration(obstacles: readonly Obstacle[] = []): ObservedStage {
  const source = input().cluster;
  const destination = ClusterSpec.parse({
    name: 'orders-18',
    system: source.system,
    nodes: [{ id: 'new-1', address: 'new-1.example:5432', host: { kind: 'model' } }],
  });
  const pair: Pair = { source, destination };
  return migrationStage(
    StorageMigrationSpec.parse({ name: 'to-18', source: 'orders', destination: 'orders-18' }),
    {
      pair,
      view: {
        versions: { source: '17.5', destination: '18.4' },
        goneFrom: { OLD_MINOR: '17.9' },
        obstacles,
        tables: [],
        sequences: 0,
        residue: { source: [], destination: [] },
        observedAt,
      },
      obstacles: [],
      observedAt,
      digest,
    },
  );
}

describe('R-SWITCH-5: planning a pipeline', () => {
  it('plans each stage from the expected result of the earlier stages', () => {
    const plan = planPipeline(upgrades(input('17.7'), '17.7', '17.10'), digest);
    expect(plan.kind).toBe('possible');
    expect(plan.stages.map((s) => s.plan.nodes.map((n) => [n.from, n.to])[0])).toEqual([
      ['17.5', '17.7'],
      ['17.7', '17.10'],
    ]);
    expect(plan.stages[1]?.plan.kind).toBe('possible');
    expect(plan.pointOfNoReturn).toBeUndefined();
    expect(describePipelinePlan(plan)).toMatch(/2-stage pipeline: ready[\s\S]*Stage 2: to-17\.10/);
  });

  it('is refused up front if a later stage is refused', () => {
    const plan = planPipeline(upgrades(input('17.7'), '17.7', '18.1'), digest);
    expect(plan.kind).toBe('refused');
    expect(plan.stages[1]?.plan.refusals.map((r) => r.code)).toContain('MAJOR_NEEDS_MIGRATION');
  });

  it('is done if every stage is done, and hashes all stages', () => {
    expect(planPipeline(upgrades(input(), '17.5'), digest).kind).toBe('done');
    const [one, two] = [['17.7', '17.10'], ['17.7']].map((to) =>
      planPipeline(upgrades(input('17.7'), ...to), digest),
    );
    expect(one?.hash).not.toBe(two?.hash);
  });
});

describe('R-MIG-7: planning a pipeline with a major upgrade', () => {
  it("plans the major upgrade from the previous stage's target version", () => {
    const plan = planPipeline([...upgrades(input(), '17.10'), migration()], digest);
    expect(plan.kind).toBe('possible');
    expect(plan.stages[1]?.plan.nodes.map((n) => [n.id, n.from])).toEqual([
      ['pg-1', '17.10'],
      ['pg-2', '17.10'],
      ['pg-3', '17.10'],
      ['new-1', '18.4'],
    ]);
    expect(plan.pointOfNoReturn).toEqual({ stage: 'to-18', step: 'accept' });
    expect(describePipelinePlan(plan)).toMatch(/Point of no return: finalize .*to-18/);
  });

  it('ignores a blocker that the preceding upgrade resolves', () => {
    const stage = migration([{ code: 'OLD_MINOR', message: 'it runs 17.5', remedy: 'upgrade it' }]);
    const after = (to: string) =>
      planPipeline([...upgrades(input(), to), stage], digest).stages[1]?.plan.kind;
    expect([after('17.8'), after('17.9'), after('17.10')]).toEqual(['refused', 'possible', 'possible']);
  });

  it('is refused up front if the major upgrade has a blocker', () => {
    const obstacle = { code: 'LARGE_OBJECTS', message: 'there are 3', remedy: 'remove them' };
    const plan = planPipeline([...upgrades(input(), '17.10'), migration([obstacle])], digest);
    expect(plan.kind).toBe('refused');
    expect(plan.stages.map((s) => s.plan.kind)).toEqual(['possible', 'refused']);
  });
});
