import { rm } from 'node:fs/promises';
import { Client } from 'pg';
import type { ClusterSpec } from '../../core/index.js';
import { PipelineSpec } from '../../core/pipeline/spec.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { StorageMigrationSpec } from '../../core/kinds/major-upgrade/spec.js';
import { samplePgDump } from '../postgres/binaries.js';
import { createSamplePair, type SamplePair, type SamplePairOptions } from '../postgres/sample-pair.js';
import { shop } from '../postgres/shop.js';
import { runOn, type Sample, type ScenarioResult, type ScenarioSteps } from './run.js';

export interface MigrationSample extends Sample {
  readonly pair: SamplePair;
  readonly destination: ClusterSpec;
}

export interface MigrationScenario extends ScenarioSteps<MigrationSample> {
  readonly sample?: SamplePairOptions;
  /** Overrides fields of the major upgrade spec. */
  readonly migration?: Record<string, unknown>;
  /** Rows of the largest table of the sample's shop; default 2000. */
  readonly rows?: number;
  /** Transforms each cluster spec before the run, for example to route connections through a proxy. */
  readonly given?: (cluster: ClusterSpec) => Promise<ClusterSpec>;
}

/** Runs a major upgrade of the sample shop database from PostgreSQL 17.10 (or `sample.version`) to 18.4. */
export const runMigrationScenario = (scenario: MigrationScenario): Promise<ScenarioResult> => {
  let created: MigrationSample | undefined;
  return runOn<MigrationSample>(
    {
      make: async (where) => {
        const sample = await makeMigrationSample({ ...where, ...scenario.sample }, scenario.rows ?? 2000);
        const transform = scenario.given ?? ((cluster) => Promise.resolve(cluster));
        created = {
          ...sample,
          cluster: await transform(sample.cluster),
          destination: await transform(sample.destination),
        };
        return created;
      },
      start: (client, cluster) => {
        if (!created) throw new Error('the sample cluster was not created');
        const { destination } = created;
        return client.startMigration({
          cluster,
          destination,
          migration: StorageMigrationSpec.parse({
            name: 'm',
            source: cluster.name,
            destination: destination.name,
            onFailure: 'wait',
            ...(scenario.sample?.from && { copy: { from: scenario.sample.from } }),
            cutover: { approval: false, maxWritePause: '10s' },
            observe: { for: '1s', acceptance: false },
            probe: { writers: 4, interval: '50ms' },
            ...scenario.migration,
          }),
        });
      },
    },
    scenario,
  );
};

export async function makeMigrationSample(
  options: SamplePairOptions & { readonly directory: string },
  rows: number,
): Promise<MigrationSample> {
  const pair = await createSamplePair(options);
  try {
    const pgDump = await samplePgDump(options.to);
    const withPgDump = (cluster: ClusterSpec): ClusterSpec => ({
      ...cluster,
      settings: { ...cluster.settings, pgDump },
    });
    const [first] = pair.source.cluster.nodes;
    if (first) {
      const client = new Client(pair.source.connection(first.id));
      await client.connect();
      try {
        await client.query(shop(rows));
      } finally {
        await client.end();
      }
    }
    return {
      directory: options.directory,
      cluster: withPgDump(pair.source.cluster),
      destination: withPgDump(pair.destination.cluster),
      pair,
      destroy: async () => {
        await pair.destroy();
        await rm(options.directory, { recursive: true, force: true });
      },
    };
  } catch (error) {
    await pair.destroy();
    throw error;
  }
}

interface PipelineScenario extends ScenarioSteps<MigrationSample> {
  /** These three properties override fields of the pipeline spec and of its two stages. */
  readonly pipeline?: Record<string, unknown>;
  readonly upgrade?: Record<string, unknown>;
  readonly migration?: Record<string, unknown>;
}

/** Runs a pipeline on three nodes: a rolling upgrade from 17.5 to 17.10, then a major upgrade to 18.4. */
export const runPipelineScenario = (scenario: PipelineScenario): Promise<ScenarioResult> => {
  let created: MigrationSample | undefined;
  return runOn<MigrationSample>(
    {
      make: async (where) => {
        created = await makeMigrationSample({ ...where, version: '17.5', nodes: 3 }, 2000);
        return created;
      },
      start: (client, cluster) => {
        if (!created) throw new Error('the sample cluster was not created');
        const { destination } = created;
        const common = { onFailure: 'rollback', probe: { writers: 4, interval: '50ms' } };
        const upgrade = RollingUpgradeSpec.parse({
          name: 'to-17.10',
          cluster: cluster.name,
          to: '17.10',
          soak: '300ms',
          ...common,
          ...scenario.upgrade,
        });
        const migration = StorageMigrationSpec.parse({
          name: 'to-18',
          source: cluster.name,
          destination: destination.name,
          ...common,
          cutover: { approval: false, maxWritePause: '10s' },
          observe: { for: '1s', acceptance: false },
          ...scenario.migration,
        });
        return client.startPipeline({
          cluster,
          stages: [
            { cluster, upgrade },
            { cluster, destination, migration },
          ],
          pipeline: PipelineSpec.parse({
            name: 'by-way-of-17.10',
            cluster: cluster.name,
            stages: ['to-17.10', 'to-18'],
            ...scenario.pipeline,
          }),
        });
      },
    },
    scenario,
  );
};
