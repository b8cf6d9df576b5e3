import { readdir } from 'node:fs/promises';
import { awaitedApproval } from '../../../core/index.js';
import { withOnly } from '../../../core/with-only.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { readMode } from '../../../adapters/hosts/local/mode.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import type { SampleCluster } from '../../postgres/sample-cluster.js';
import { withSpareNodes } from '../../postgres/spare-nodes.js';
import { inspectNodes } from '../leftovers.js';
import { sampleGrowth } from '../postgres-growth.js';
import { runOn, type ScenarioSteps } from '../run.js';
import { type CrashExpectation, crashScenario, type CrashScenario } from './scenario.js';

interface GrowthCrash extends CrashExpectation, Pick<ScenarioSteps, 'during'> {
  readonly growth: {
    readonly add: readonly string[];
    readonly rebuild: readonly string[];
    readonly approvals?: object;
  };
}

const add = ['pg-2', 'pg-3'];

const crashes: Readonly<Record<string, GrowthCrash>> = {
  'postgres-grows': {
    title: 'a single PostgreSQL becomes a synchronous cluster of three',
    activities: ['clearNode', 'installArtifact', 'fillNode', 'startJoiner', 'admitNode', 'noteProven'],
    growth: { add, rebuild: [] },
    outcome: 'completed',
  },
  'postgres-rebuilt': {
    title: 'a PostgreSQL replica is rebuilt',
    activities: ['clearNode', 'fillNode'],
    growth: { add: [], rebuild: ['pg-3'] },
    outcome: 'completed',
  },
  'postgres-grows-back': {
    title: 'a growth of PostgreSQL is rolled back to the single node',
    activities: ['withdrawNode'],
    growth: { add, rebuild: [], approvals: { before: ['restart/pg-2'] } },
    during: async ({ until, handle }) => {
      await until('both are members', (s) => awaitedApproval(s) !== undefined);
      await handle.rollback({ by: 'the test', reason: 'to be a single node again' });
    },
    outcome: 'rolled-back',
  },
};

/** Returns the crash scenarios (see `scenario.ts`) that add, rebuild and withdraw PostgreSQL replicas. */
export const postgresGrowthCrashes = (): Record<string, CrashScenario> =>
  Object.fromEntries(Object.entries(crashes).map(([name, crash]) => [name, scenarioOf(crash)]));

function scenarioOf(crash: GrowthCrash): CrashScenario {
  const { growth, during, outcome } = crash;
  const shape = growth.add.length > 0 ? { nodes: 1, synchronous: null } : {};
  const rolledBack = outcome === 'rolled-back';
  return crashScenario<SampleCluster>(crash, {
    run: (steps) =>
      runOn(
        {
          make: async (where) =>
            withSpareNodes(await createSampleCluster({ ...where, ...shape, artifacts: [] }), growth.add),
          start: (client, cluster) => client.startGrowth({ cluster, growth: sampleGrowth(cluster, growth) }),
        },
        { ...steps, during },
      ),
    async judge(expect, { sample, cluster }) {
      for (const fact of await inspectNodes(
        rolledBack ? { ...sample, cluster: withOnly(cluster, ['pg-1']) } : sample,
      )) {
        expect(`${fact.id} is the primary`, fact.primary, fact.id === 'pg-1');
        expect(`timeline of ${fact.id}`, fact.timeline, rolledBack ? 1 : 3);
        expect(
          `synchronous_standby_names of ${fact.id}`,
          fact.synchronousStandbyNames,
          rolledBack ? '' : 'ANY 1 ("pg-1", "pg-2", "pg-3")',
        );
        expect(`left on ${fact.id}`, [...fact.ours, ...fact.idleSlots], []);
      }
      for (const layout of withOnly(cluster, [...growth.add, ...growth.rebuild]).nodes.map(layoutOf)) {
        const { node, directory, dataDir } = layout;
        expect(
          `checkpoint of ${node}`,
          (await readMode(layout))?.checkpoint,
          rolledBack ? undefined : 'proven',
        );
        expect(`${node} has data`, (await readdir(dataDir)).length > 0, !rolledBack);
        const siblings = (await readdir(directory)).flatMap(
          (name) => /growth|replaced|withdrawn/.exec(name) ?? [],
        );
        expect(
          `directories next to the data of ${node}`,
          siblings,
          rolledBack ? ['withdrawn'] : growth.rebuild.map(() => 'replaced'),
        );
      }
    },
  });
}
