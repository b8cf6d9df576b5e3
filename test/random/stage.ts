import { Client } from 'pg';
import type { RollgateClient } from '../../client/index.js';
import type { ClusterSpec } from '../../core/index.js';
import { MaintenanceSpec } from '../../core/kinds/maintenance/spec.js';
import { StorageChangeSpec } from '../../core/kinds/storage-change/spec.js';
import { StorageMigrationSpec } from '../../core/kinds/major-upgrade/spec.js';
import { InPlaceUpgradeSpec } from '../../core/kinds/in-place-upgrade/spec.js';
import { type Link, openLink } from '../../lab/network-cut.js';
import { createSampleCluster } from '../../lab/postgres/cluster.js';
import { type SampleCluster, until } from '../../lab/postgres/sample-cluster.js';
import { withSpareNodes } from '../../lab/postgres/spare-nodes.js';
import { newDisk } from '../../lab/postgres/storage.js';
import { makeMigrationSample } from '../../lab/scenario/migration.js';
import { sampleGrowth } from '../../lab/scenario/postgres-growth.js';
import { type Sample, sampleUpgrade, type ScenarioSetup } from '../../lab/scenario/run.js';
import { createRole, createTable } from './client.js';
import type { RandomRun } from './generate.js';

const rules = { any: undefined, first: 'FIRST 1 (*)', nobody: null };
export const probe = { writers: 2, interval: '200ms' };
export const timeouts = { gate: '30s', drain: '20s', start: '30s', rejoin: '30s' };

/** `cluster` has the addresses of the proxies. `source` and `target` have those of the servers. */
export interface RandomSample extends Sample {
  readonly source: SampleCluster;
  /** Present in a major upgrade. */
  readonly target?: SampleCluster;
  /** Removes the leftovers of a terminated major upgrade, as `rollgate migrate discard` does. */
  discard?(client: RollgateClient): Promise<unknown>;
}

/**
 * Returns the fixture that creates the PostgreSQL clusters of a random run and starts the run.
 * @param links receives the proxy of each node
 * @param dataOf returns the path of a node's dedicated disk, if it has one
 */
export function stageOf(
  plan: RandomRun,
  links: Map<string, Link>,
  dataOf: (node: string) => string | undefined,
): ScenarioSetup<RandomSample> {
  if (plan.major) return majorStage(plan, plan.major, links);
  if (plan.variant === 'in-place') return inPlaceStage(plan);
  const { kind, nodes, commits, approvals, onFailure } = plan;
  const [add = [], rebuild = []] = [plan.add, plan.rebuild].map((some) => some.map((i) => `pg-${i + 1}`));
  const fields = {
    approvals: { before: approvals },
    onFailure,
    timeouts,
    probe,
    soak: '200ms',
    accept: { any: [], first: ['old-storage-rests'], nobody: ['asynchronous-replication'] }[commits],
  };
  return {
    async make(where) {
      const shape = { nodes: nodes - add.length, synchronous: rules[commits], checksums: kind !== 'storage' };
      const members = await createSampleCluster({ ...where, ...shape, dataOf });
      const source = kind === 'upgrade' ? members : await withSpareNodes(members, add);
      await createRole(source.connection('pg-1'), plan.client);
      await createTable(source.connection('pg-1'));
      const cluster = await behindProxies(source, plan, links);
      return { ...source, source, cluster: plan.swapped ? swapped(cluster) : cluster };
    },
    start(client, cluster) {
      if (kind === 'upgrade') return client.start({ cluster, upgrade: sampleUpgrade(cluster, fields) });
      if (kind === 'restart') {
        const maintenance = MaintenanceSpec.parse({
          name: 'r',
          cluster: cluster.name,
          switchBack: true,
          ...fields,
        });
        return client.startMaintenance({ cluster, maintenance });
      }
      if (kind === 'growth') {
        const growth = sampleGrowth(cluster, { ...fields, add, rebuild, catchUp: '30s' });
        return client.startGrowth({ cluster, growth });
      }
      const change = { name: 's', cluster: cluster.name, to: { checksums: true }, feedFor: '500ms' };
      return client.startStorageChange({
        cluster,
        storageChange: StorageChangeSpec.parse({ ...change, ...fields }),
      });
    },
  };
}

export const inPlaceVersions = ['14.23', '18.4'] as const;

function inPlaceStage(plan: RandomRun): ScenarioSetup<RandomSample> {
  const [version, to] = inPlaceVersions;
  return {
    async make(where) {
      const source = await createSampleCluster({ ...where, version, artifacts: [to] });
      // This lets the server's user create directories next to its data directory.
      await newDisk(source);
      await createRole(source.connection('pg-1'), plan.client);
      await createTable(source.connection('pg-1'));
      return { ...source, source };
    },
    start(client, cluster) {
      const inPlace = InPlaceUpgradeSpec.parse({
        name: 'u',
        method: 'pg-upgrade',
        cluster: cluster.name,
        to: '18',
        transferMode: plan.transferMode,
        cutover: { approval: plan.approvals.includes('cutover'), maxWritePause: '10m' },
        approveFinalize: plan.approvals.includes('finalize'),
        timeouts,
        probe,
      });
      return client.startInPlaceUpgrade({ cluster, inPlace });
    },
  };
}

function majorStage(
  plan: RandomRun,
  { sourceNodes, version, from }: NonNullable<RandomRun['major']>,
  links: Map<string, Link>,
): ScenarioSetup<RandomSample> {
  let destination: ClusterSpec;
  const inputFor = (cluster: ClusterSpec) => {
    const migration = StorageMigrationSpec.parse({
      name: 'm',
      source: cluster.name,
      destination: destination.name,
      onFailure: plan.onFailure,
      copy: { from },
      accept: ['source-passwords'],
      cutover: { approval: plan.approvals.includes('cutover'), maxWritePause: '10s' },
      // The client must reconnect between the cutover and the finalization.
      observe: {
        for: `${plan.client.reconnectMs + 1000}ms`,
        acceptance: plan.approvals.includes('accept'),
      },
      timeouts,
      probe,
    });
    return { cluster, destination, migration };
  };
  return {
    async make(where) {
      const shape = { nodes: sourceNodes, destinationNodes: plan.nodes - sourceNodes, version, from };
      // A quorum of standbys cannot be combined with synchronous reverse replication, so the plan would reject it.
      const destinationSynchronous = shape.destinationNodes > 2 ? null : undefined;
      const sample = await makeMigrationSample({ ...where, ...shape, destinationSynchronous }, 200);
      const { source, destination: target } = sample.pair;
      await createRole(source.connection('pg-1'), plan.client);
      await createTable(source.connection('pg-1'));
      destination = sample.destination;
      if (from === 'rows') {
        // Provisioning tools create the same roles on both clusters.
        await createRole(target.connection('new-1'), plan.client);
        const latencyMs = plan.latencyMs.slice(sourceNodes);
        destination = await behindProxies({ ...target, cluster: destination }, { ...plan, latencyMs }, links);
      }
      const cluster = await behindProxies({ ...source, cluster: sample.cluster }, plan, links);
      return {
        ...sample,
        cluster,
        source,
        target,
        discard: (client) => client.discardMigration(inputFor(cluster)),
      };
    },
    start: (client, cluster) => client.startMigration(inputFor(cluster)),
  };
}

/**
 * Applies the run's settings, and routes rollgate and replication through proxies that can add latency and
 * drop connections.
 */
async function behindProxies(
  sample: SampleCluster,
  { settings, add, latencyMs }: RandomRun,
  links: Map<string, Link>,
): Promise<ClusterSpec> {
  const { cluster } = sample;
  // A joining node listens on the port in its address, so it cannot be behind a proxy.
  const members = cluster.nodes.filter((_, i) => !add.includes(i));
  for (const [i, { id, address }] of members.entries()) links.set(id, await openLink(address, latencyMs[i]));
  const upstream = links.get(cluster.nodes[0]?.id ?? '')?.address.split(':')[1] ?? '';
  for (const { id } of members) {
    const client = new Client(sample.connection(id));
    await client.connect();
    try {
      const { rows } = await client.query<{ now: string }>(
        "SELECT current_setting('primary_conninfo') AS now",
      );
      const now = rows[0]?.now ?? '';
      const all = {
        ...settings,
        ...(now !== '' && { primary_conninfo: now.replace(/port=\d+/, `port=${upstream}`) }),
      };
      for (const [name, value] of Object.entries(all)) {
        await client.query(`ALTER SYSTEM SET ${name} = ${client.escapeLiteral(value)}`);
      }
      await client.query('SELECT pg_reload_conf()');
      if (now === '') continue;
      await until(`${id} streams through the link`, async () => {
        const found = await client.query(
          'SELECT FROM pg_stat_wal_receiver WHERE status = $1 AND sender_port = $2',
          ['streaming', Number(upstream)],
        );
        return found.rows.length === 1;
      });
    } finally {
      await client.end();
    }
  }
  return {
    ...cluster,
    nodes: cluster.nodes.map((n) => ({ ...n, address: links.get(n.id)?.address ?? n.address })),
  };
}

function swapped(cluster: ClusterSpec): ClusterSpec {
  const [a, b, c, ...rest] = cluster.nodes;
  return a && b && c
    ? { ...cluster, nodes: [a, { ...b, host: c.host }, { ...c, host: b.host }, ...rest] }
    : cluster;
}
