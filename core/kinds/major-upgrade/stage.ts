import { type MigrationPlanInput, planMigration } from './plan.js';
import { compareVersions } from '../../plan/version-path.js';
import type { StorageMigrationSpec } from './spec.js';
import type { ObservedStage } from '../../pipeline/projection.js';

export const migrationStage = (migration: StorageMigrationSpec, seen: PairFacts): ObservedStage => ({
  name: migration.name,
  kind: 'StorageMigration',
  // Later stages apply to the target cluster.
  planAfter: ({ version }) => ({
    plan: planMigration({ ...projectPair(version, seen), migration }),
    after: {},
  }),
});

type PairFacts = Omit<MigrationPlanInput, 'migration'>;

/**
 * Projects the inputs of a major upgrade to a new source version, dropping the blockers that this version
 * fixes.
 */
function projectPair(version: string | undefined, facts: PairFacts): PairFacts {
  const { view } = facts;
  if (version === undefined || !view) return facts;
  const obstacles = view.obstacles.filter(({ code }) => {
    const from = view.goneFrom?.[code];
    return from === undefined || compareVersions(version, from) < 0;
  });
  return { ...facts, view: { ...view, obstacles, versions: { ...view.versions, source: version } } };
}
