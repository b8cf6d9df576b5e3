import type {
  ClusterSpec,
  DataSystem,
  FencedSwitchover,
  MigrationFacet,
  Obstacle,
} from '../../../core/index.js';
import { distinctObstacles } from '../../../core/plan/distinct-obstacles.js';
import type { SystemDependencies } from '../../../core/ports/data-system.js';
import type { GrowthFacet } from '../../../core/ports/growth.js';
import { repmgrObstacles } from '../upgrade/repmgr/checks.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { withSlotLimit } from '../growth/with-slot-limit.js';
import { settingObstacles } from '../upgrade/promotion/settings.js';
import { backlogObstacles } from '../upgrade/promotion/unarchived.js';
import { unloggedObstacles } from '../upgrade/promotion/unlogged.js';
import { createStandbyStart } from '../standby/standby-start.js';
import { createPatroniClient } from './client.js';
import { readPatroni } from './facts.js';
import { growthUnderPatroni } from './growth.js';
import { createMaintenance } from './maintenance.js';
import { migrationUnderPatroni } from './migration.js';
import { patroniNotes } from './notes.js';
import { viewUnderPatroni } from './observe.js';
import { patroniAsManager } from './standby-start.js';
import { storageUnderPatroni } from './storage.js';
import { createPatroniSwitchover } from './switchover.js';

/** Whoever begins the maintenance mode must be sure that it ends. */
const hostObstacles = (cluster: ClusterSpec, host: SystemDependencies['host']): Obstacle[] =>
  cluster.nodes
    .filter((node) => !host(node).has('watchdog'))
    .map(({ id }) => ({
      code: 'PATRONI_HOST',
      node: id,
      message: `the host.kind of ${id} does not support watchdog timers, so a worker crash would leave Patroni in maintenance mode`,
      remedy: 'Set host.kind to "installed", and use the Patroni systemd unit as host.service.',
    }));

/** PostgreSQL as it is, and for clusters with `manager: patroni` what Patroni has a word in. */
export function withPatroni(
  own: DataSystem & {
    readonly switchover: FencedSwitchover;
    readonly migration: MigrationFacet;
    readonly growth: GrowthFacet;
  },
  { sessions, ...deps }: SystemDependencies & { readonly sessions: Sessions },
): DataSystem {
  const client = createPatroniClient(deps.secrets);
  const launch: DataSystem['launch'] = (cluster, node) => ({
    ...own.launch(cluster, node),
    ...(isManaged(cluster) && { supervisor: 'active' }),
  });
  const managed = createPatroniSwitchover({
    sessions,
    host: deps.host,
    launch,
    client,
    maintenance: createMaintenance(client, deps.host),
  });
  const by = (cluster: ClusterSpec) => (isManaged(cluster) ? managed : own.switchover);
  const growth = growthUnderPatroni({ ...deps, sessions, launch, client });
  const grows = (cluster: ClusterSpec) => (isManaged(cluster) ? growth : own.growth);
  const migration = migrationUnderPatroni(own.migration, { client, sessions });
  const anyGrowth: GrowthFacet = {
    inspect: (cluster, ...input) => grows(cluster).inspect(cluster, ...input),
    retire: (cluster, ...input) => grows(cluster).retire(cluster, ...input),
    fill: (cluster, ...input) => grows(cluster).fill(cluster, ...input),
    start: (cluster, ...input) => grows(cluster).start(cluster, ...input),
    admit: (cluster, ...input) => grows(cluster).admit(cluster, ...input),
  };
  return {
    ...own,
    launch,
    async observe(cluster, ctx) {
      if (!isManaged(cluster)) return own.observe(cluster, ctx);
      const [view, facts] = await Promise.all([own.observe(cluster, ctx), readPatroni(client, cluster)]);
      const seen = viewUnderPatroni(cluster, view, facts);
      return { ...seen, obstacles: [...seen.obstacles, ...hostObstacles(cluster, deps.host)] };
    },
    async dependents(cluster, ...input) {
      const { notes = [], obstacles = [] } = (await own.dependents?.(cluster, ...input)) ?? {};
      return { notes: [...notes, ...(isManaged(cluster) ? patroniNotes(cluster) : [])], obstacles };
    },
    // Patroni starts the nodes that it manages as what they have to be.
    startAsReplica: (cluster, ...input) =>
      isManaged(cluster) ? Promise.resolve() : own.startAsReplica(cluster, ...input),
    migration,
    standbyStart: createStandbyStart({
      ...deps,
      sessions,
      launch,
      migration,
      growth: anyGrowth,
      manager: patroniAsManager({ client, sessions }),
    }),
    storage: storageUnderPatroni({ client, sessions, host: deps.host }),
    growth: withSlotLimit(anyGrowth, { sessions, host: deps.host }),
    switchover: {
      kind: 'fence',
      look: (cluster, ...input) => by(cluster).look(cluster, ...input),
      prepare: (cluster, ...input) => by(cluster).prepare(cluster, ...input),
      async rehearse(cluster, candidates, ...input) {
        const found = await Promise.all([
          by(cluster).rehearse?.(cluster, candidates, ...input) ?? [],
          settingObstacles(sessions, cluster, candidates),
          backlogObstacles(sessions, cluster),
          unloggedObstacles(sessions, cluster),
          repmgrObstacles(sessions, cluster, candidates),
        ]);
        return distinctObstacles(found.flat());
      },
      handover: (cluster) => by(cluster).handover?.(cluster),
      makeReady: async (cluster, ...input) => by(cluster).makeReady?.(cluster, ...input),
      quicken: async (cluster, ctx) => (await by(cluster).quicken?.(cluster, ctx)) ?? [],
      callsBeforeStop: true,
      fence: (cluster, ...input) => by(cluster).fence(cluster, ...input),
      promote: (cluster, ...input) => by(cluster).promote(cluster, ...input),
      abandon: (cluster, ...input) => by(cluster).abandon(cluster, ...input),
      revive: (cluster, ...input) => by(cluster).revive(cluster, ...input),
      resume: (cluster, ...input) => by(cluster).resume(cluster, ...input),
      recover: async (cluster, ...input) => by(cluster).recover?.(cluster, ...input),
      restrain: (cluster, ...input) => by(cluster).restrain(cluster, ...input),
      rejoin: (cluster, ...input) => by(cluster).rejoin(cluster, ...input),
      overrides: async (cluster, ...input) => (await by(cluster).overrides?.(cluster, ...input)) ?? [],
      reconcile: async (cluster, ...input) => (await by(cluster).reconcile?.(cluster, ...input)) ?? [],
      tidy: (cluster, ...input) => by(cluster).tidy(cluster, ...input),
    },
  };
}
