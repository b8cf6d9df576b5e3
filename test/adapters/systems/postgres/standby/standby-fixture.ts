import { Client } from 'pg';
import { requireFacet } from '../../../../../activities/effect.js';
import type { EffectContext, HostLookup, MigrationFacet, Pair } from '../../../../../core/index.js';
import { nodeSpec } from '../../../../../core/index.js';
import type { StandbyStart } from '../../../../../core/ports/standby-start.js';
import { createSampleCluster, type SampleClusterOptions } from '../../../../../lab/postgres/cluster.js';
import { createEmptyDestination, upgradeWorkDir } from '../../../../../lab/postgres/empty-destination.js';
import { type SampleCluster, until } from '../../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../../../adapters/hosts/local/layout.js';
import { createPostgresSystem } from '../../../../../adapters/systems/postgres/system.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { overrideHost } from '../../../../support/hosts/overrides.js';

export const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'run-under-test',
};

/**
 * The fixture for a standby start, in which a major upgrade clones the source as a physical standby and runs
 * `pg_upgrade` on it. Has a running single-node source, `pg-1`, and empty target nodes.
 */
export interface StandbyFixture {
  readonly pair: Pair;
  readonly source: SampleCluster;
  readonly destination: SampleCluster;
  readonly standby: StandbyStart;
  readonly migration: MigrationFacet;
  /** Returns `standby` with text replacements applied to its host scripts, for fault injection. */
  altered(replacements: Readonly<Record<string, string>>): StandbyStart;
  /** Opens a session that `dispose` closes. */
  connect(node: string, database?: string): Promise<Client>;
  /** Runs SQL and returns all values from the last statement's rows. */
  ask(node: string, statements: string): Promise<unknown[]>;
  /** Upgrades and starts a promoted standby, and returns the upgrade's notes. */
  serve(node: string): Promise<readonly string[]>;
  /** Starts logical replication and waits until the target has caught up. */
  flow(): Promise<void>;
  dataOf(node: string): string;
  workOf(node: string): string;
  dispose(): Promise<void>;
}

export async function createStandbyFixture(
  options: SampleClusterOptions,
  nodes: number,
): Promise<StandbyFixture> {
  const source = await createSampleCluster({
    nodes: 1,
    synchronous: null,
    logical: true,
    artifacts: [],
    ...options,
  });
  const destination = await createEmptyDestination(source, { name: 'destination', nodes });
  const pair = { source: source.cluster, destination: destination.cluster };
  const host = createLocalHost({ startGraceMs: 20 });
  const systemOn = (on: HostLookup) => createPostgresSystem({ host: on, secrets: createSecretResolver() });
  const [standby, migration] = [
    requireFacet(systemOn(host), 'standbyStart'),
    requireFacet(systemOn(host), 'migration'),
  ];
  await systemOn(host).scratch.create(pair.source, ctx);
  const clients: Client[] = [];
  const connect = async (node: string, database?: string): Promise<Client> => {
    const client = new Client({
      ...(node.startsWith('new') ? destination : source).connection(node, database),
      options: '-c search_path=public -c local_preload_libraries=',
    });
    client.on('error', () => undefined);
    await client.connect();
    clients.push(client);
    return client;
  };
  return {
    pair,
    source,
    destination,
    standby,
    migration,
    connect,
    altered(replacements) {
      const change = (text: string): string =>
        Object.entries(replacements).reduce((changed, [from, to]) => changed.replaceAll(from, to), text);
      const altered = overrideHost(host, ({ exec }) => ({
        exec: { run: (tool, at) => exec.run({ ...tool, args: tool.args.map(change) }, at) },
      }));
      return requireFacet(systemOn(altered), 'standbyStart');
    },
    async ask(node, statements) {
      const client = await connect(node);
      const results = await client
        .query<unknown[]>({ text: statements, rowMode: 'array' })
        .finally(() => client.end());
      return [results].flat().at(-1)?.rows.flat() ?? [];
    },
    async serve(node) {
      const notes = await standby.upgrade(pair, node, { jobs: 2 }, ctx);
      await standby.start(pair, node, ctx);
      return notes;
    },
    async flow() {
      await migration.startStream(pair, 'forward', { synchronous: false }, ctx);
      await until('the stream has caught up', async () => {
        const { lag } = await migration.stream(pair, 'forward', ctx);
        return lag.kind === 'known' && lag.value === 0;
      });
    },
    dataOf: (node) => layoutOf(nodeSpec(pair.destination, node)).dataDir,
    workOf: (node) => upgradeWorkDir(nodeSpec(pair.destination, node)),
    async dispose() {
      await Promise.all(clients.map((client) => client.end()));
      await Promise.all([destination.destroy(), source.destroy()]);
    },
  };
}
