import { expect } from 'vitest';
import type { ClusterSpec } from '../../core/index.js';
import { StorageMigrationSpec } from '../../core/kinds/major-upgrade/spec.js';
import { machineAddress } from '../../lab/machines/machine.js';
import { type Clients, lightLoad, startClients } from '../../lab/patroni/clients.js';
import { callPatroniApi, createPatroniCluster, type PatroniCluster } from '../../lab/patroni/cluster.js';
import { createPatroniDestination } from '../../lab/patroni/destination.js';
import { samplePgDump } from '../../lab/postgres/binaries.js';
import { runOn, type ScenarioContext, type ScenarioResult } from '../../lab/scenario/run.js';
import type { PlannedFault } from '../../lab/faults.js';
import { bypassHaproxy, pgbouncer } from './routers.js';

export type PairContext = ScenarioContext<PatroniCluster> & {
  readonly destination: ClusterSpec;
  readonly clients: Clients;
};

interface Steps {
  readonly migration?: Record<string, unknown>;
  readonly faults?: readonly PlannedFault[];
  /** Changes the source before the run, and returns the PgBouncer entries that it has added. */
  readonly before?: (source: PatroniCluster) => Promise<readonly string[]>;
  /** The logical slots that the target must still protect from Patroni after the run. */
  readonly movedSlots?: readonly string[];
  readonly during: (context: PairContext) => Promise<void>;
  readonly after: (context: PairContext, result: ScenarioResult) => Promise<void>;
}

/** An `ignore_slots` entry of another application, which rollgate must preserve. */
const foreignSlots = [{ name: 'theirs', type: 'logical' }];

/**
 * Migrates a three-node Patroni cluster to a second Patroni cluster while clients connect through PgBouncer.
 * Verifies that both Patroni configurations are restored afterward.
 */
export async function migrateUnderPatroni({
  migration,
  faults,
  before,
  movedSlots,
  during,
  after,
}: Steps): Promise<ScenarioResult> {
  let pair: { readonly destination: ClusterSpec; readonly clients?: Clients } | undefined;
  const both = (): Pick<PairContext, 'destination' | 'clients'> => {
    if (!pair?.clients) throw new Error('the sample was not made');
    return { destination: pair.destination, clients: pair.clients };
  };
  try {
    return await runOn<PatroniCluster>(
      {
        make: async (where) => {
          const source = await createPatroniCluster(where);
          const destination = await createPatroniDestination(`${where.name}-new`);
          pair = { destination: destination.cluster };
          const destroy = async (): Promise<void> => {
            await destination.destroy();
            await source.destroy();
          };
          return { ...source, destroy };
        },
        start: (client, cluster) => {
          const { destination } = both();
          return client.startMigration({
            cluster,
            destination,
            migration: StorageMigrationSpec.parse({
              name: 'm',
              source: cluster.name,
              destination: destination.name,
              cutover: { maxWritePause: '10s' },
              observe: { for: '1s' },
              probe: { writers: 2, interval: '50ms' },
              ...migration,
            }),
          });
        },
      },
      {
        faults: faults ?? [],
        workers: 2,
        before: async (source) => {
          const { cluster } = source;
          await callPatroniApi('n1', 'config', { ignore_slots: foreignSlots });
          const writes = [...pgbouncer.writes, ...((await before?.(source)) ?? [])];
          await bypassHaproxy();
          if (pair) pair = { ...pair, clients: await startClients({ ...lightLoad, readers: 0 }) };
          const settings = { ...cluster.settings, database: 'app', pgDump: await samplePgDump() };
          return { ...cluster, settings, routing: { ...pgbouncer, writes } };
        },
        during: (context) => during(Object.assign(context, both())),
        after: async (context, result) => {
          await after(Object.assign(context, both()), result);
          expect(result.state).toMatchObject({ leftUndone: [], writes: { lost: 0 } });
          expect(await callPatroniApi('n1', 'config')).toMatchObject({ ignore_slots: foreignSlots });
          const left = await fetch(`http://${machineAddress(2)}:8009/config`);
          const { ignore_slots: entries } = (await left.json()) as { ignore_slots?: { name: string }[] };
          expect(entries?.map(({ name }) => name)).toEqual(movedSlots);
        },
      },
    );
  } finally {
    await pair?.clients?.leave();
  }
}
