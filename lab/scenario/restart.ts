import { Client } from 'pg';
import type { ClusterSpec } from '../../core/spec.js';
import { MaintenanceSpec } from '../../core/kinds/maintenance/spec.js';
import { createSampleCluster, type SampleClusterOptions } from '../postgres/cluster.js';
import type { SampleCluster } from '../postgres/sample-cluster.js';
import { runOn, type ScenarioResult, type ScenarioSteps } from './run.js';

/** Runs statements on one node, and returns the first column of the last result. */
export async function queryNode(
  sample: SampleCluster,
  node: string,
  ...statements: readonly string[]
): Promise<unknown[]> {
  const client = new Client(sample.connection(node));
  await client.connect();
  try {
    let rows: unknown[][] = [];
    for (const text of statements) ({ rows } = await client.query({ text, rowMode: 'array' }));
    return rows.map(([value]) => value);
  } finally {
    await client.end();
  }
}

export const queryEachNode = async (
  sample: SampleCluster,
  ...statements: readonly string[]
): Promise<unknown[]> =>
  (await Promise.all(sample.cluster.nodes.map(({ id }) => queryNode(sample, id, ...statements)))).flat();

/** Selects rollgate's temporary entries in the configuration files. */
export const temporarySettings =
  "SELECT name FROM pg_file_settings WHERE name LIKE 'rollgate.%' OR setting LIKE '+%'";

export const sampleRestart = ({ name }: ClusterSpec, fields?: object): MaintenanceSpec =>
  MaintenanceSpec.parse({
    name: 'r',
    cluster: name,
    ifPending: true,
    soak: '100ms',
    onFailure: 'rollback',
    probe: { writers: 2, interval: '100ms' },
    ...fields,
  });

interface RestartScenario extends ScenarioSteps {
  /** The `NAME = VALUE` assignments to make on every node before the run. */
  readonly pending: readonly string[];
  readonly sample?: SampleClusterOptions;
  /** Overrides fields of the Maintenance spec. */
  readonly maintenance?: object;
}

/** Applies pending settings to a local PostgreSQL cluster under write load. */
export const runRestartScenario = (scenario: RestartScenario): Promise<ScenarioResult> =>
  runOn(
    {
      make: (where) => createSampleCluster({ ...where, ...scenario.sample }),
      start: (client, cluster) =>
        client.startMaintenance({ cluster, maintenance: sampleRestart(cluster, scenario.maintenance) }),
    },
    {
      ...scenario,
      async before(sample) {
        await queryEachNode(sample, ...scenario.pending.map((change) => `ALTER SYSTEM SET ${change}`));
        return scenario.before?.(sample) ?? sample.cluster;
      },
    },
  );
