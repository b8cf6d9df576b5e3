import type { Code } from '../../../../core/codes.js';
import type { ClusterSpec, MigrationFacet, Obstacle, Pair, Side } from '../../../../core/index.js';
import { forgetDroppedSlots, permanentSlotObstacles, protectSlots, userSlotsOf } from './consumer-slots.js';
import { receiverOf, RollgateError, senderOf } from '../../../../core/index.js';
import { listResidue } from '../major/finalize.js';
import { isPatroniSession } from '../major/cutover/clients.js';
import { isRollgateSlot } from '../server/objects.js';
import { isUnreachable, primaryOrError, locatePrimary, type Server, serverOf } from '../server/primary.js';
import { queryValues } from '../server/query.js';
import { isManaged, type Sessions, settingsOf } from '../server/sessions.js';
import type { PatroniClient } from './client.js';
import { readPatroni } from './facts.js';
import { ignoreSlots, ignoredUpgradeSlots } from './ignore-slots.js';
import { patroniObstacles } from './obstacles.js';
import { readDynamicConfig } from './dynamic-config.js';
import { isSynchronous, type DynamicConfig } from './status.js';
import { slotNames, withAdditional } from '../major/databases/scope.js';

/** These blockers concern only restarts and switchovers, so a major upgrade ignores them. */
const rollingUpgradeCodes: readonly Code[] = [
  'PATRONI_ASYNCHRONOUS',
  'PATRONI_PENDING_RESTART',
  'PATRONI_WATCHDOG',
];

interface Dependencies {
  readonly client: PatroniClient;
  readonly sessions: Sessions;
}

/**
 * Patroni would drop rollgate's replication slots unless `ignore_slots` lists them. It must also be able to
 * connect while its cluster is fenced.
 */
export function migrationUnderPatroni(
  base: MigrationFacet,
  { client, sessions }: Dependencies,
): MigrationFacet {
  const managed = (pair: Pair): readonly (readonly [Side, ClusterSpec])[] =>
    (['source', 'destination'] as const)
      .map((side) => [side, pair[side]] as const)
      .filter(([, c]) => isManaged(c));

  const addPatroniObstacles = async (pair: Pair, obstacles: readonly Obstacle[]): Promise<Obstacle[]> => {
    const blockers = await Promise.all(
      managed(pair).map((side) => sideObstacles({ client, sessions }, ...side)),
    );
    const nodes = managed(pair).flatMap(([, { nodes: all }]) => all.map((n) => n.id));
    return [...obstacles.map((o) => withPatroniRemedy(o, nodes)), ...blockers.flat()];
  };
  /**
   * Restores `ignore_slots` on each cluster that has no upgrade objects left, regardless of the other
   * cluster's state.
   */
  const restoreIgnoreSlots = async (pair: Pair): Promise<void> => {
    for (const [, cluster] of managed(pair)) {
      const primary = await primaryOrError(sessions, cluster);
      if (primary instanceof RollgateError || (await primary.withClient(listResidue)).length > 0) continue;
      await Promise.all(cluster.nodes.map(({ id }) => dropLeftoverSlots(serverOf(sessions, cluster, id))));
      const names = ignoredUpgradeSlots(await readDynamicConfig(client, cluster));
      await ignoreSlots(client, cluster, { names, type: 'logical' }, false);
      await forgetDroppedSlots(client, primary);
    }
  };

  return {
    ...base,
    async inspect(pair, ctx, options) {
      const view = await base.inspect(pair, ctx, options);
      const residue: Record<Side, readonly string[]> = { ...view.residue };
      for (const [side, cluster] of managed(pair)) {
        const ignored = ignoredUpgradeSlots(
          // `addPatroniObstacles` reports an unreadable configuration as PATRONI_UNKNOWN.
          await readDynamicConfig(client, cluster).catch(() => undefined),
        );
        residue[side] = [...residue[side], ...ignored.map((name) => `${name} in Patroni's ignore_slots`)];
      }
      return { ...view, residue, obstacles: await addPatroniObstacles(pair, view.obstacles) };
    },
    async obstacles(pair, direction, ctx) {
      const blockers = await base.obstacles(pair, direction, ctx);
      // Patroni's state must never block a rollback.
      return direction === 'back' ? blockers : addPatroniObstacles(pair, blockers);
    },
    async prepare(pair, ctx, databases) {
      const slots = {
        names: slotNames(withAdditional(pair.source, databases ?? [])),
        type: 'logical',
      } as const;
      for (const [, cluster] of managed(pair)) await ignoreSlots(client, cluster, slots, true);
      await base.prepare(pair, ctx, databases);
    },
    // Each cutover and failback starts replication from its receiver first.
    async startStream(pair, direction, ...input) {
      for (const [, cluster] of managed(pair))
        await protectSlots(client, cluster, await userSlotsOf(sessions, pair[receiverOf(direction)]));
      await base.startStream(pair, direction, ...input);
    },
    async synchronousRequest(pair, direction, ctx) {
      const cluster = pair[senderOf(direction)];
      const [blocker] = isManaged(cluster)
        ? synchronousModeObstacles(cluster, await readDynamicConfig(client, cluster))
        : [];
      if (blocker) throw new RollgateError('SYSTEM_REFUSED', blocker.message, blocker.remedy);
      return base.synchronousRequest(pair, direction, ctx);
    },
    // A failed call may still have cleaned up one cluster.
    openSurvivor: (pair, ctx) => base.openSurvivor(pair, ctx).finally(() => restoreIgnoreSlots(pair)),
    accept: (pair, ...input) => base.accept(pair, ...input).finally(() => restoreIgnoreSlots(pair)),
    discard: (pair, ctx) => base.discard(pair, ctx).finally(() => restoreIgnoreSlots(pair)),
  };
}

export async function sideObstacles(
  { client, sessions }: Dependencies,
  side: Side,
  cluster: ClusterSpec,
): Promise<Obstacle[]> {
  const facts = await readPatroni(client, cluster);
  const { shared } = facts;
  return [
    ...patroniObstacles(facts).filter(
      // Cascading matters only on the source, whose fence reads every replica's position from the primary.
      (o) => !rollingUpgradeCodes.includes(o.code) && (o.code !== 'PATRONI_CASCADE' || side === 'source'),
    ),
    ...(await lockoutObstacles(sessions, cluster)),
    ...(typeof shared === 'string'
      ? []
      : permanentSlotObstacles(cluster, shared.settings, await userSlotsOf(sessions, cluster))),
    ...(side === 'destination' && typeof shared !== 'string'
      ? synchronousModeObstacles(cluster, shared.settings)
      : []),
  ];
}

/** Checks that Patroni connects as rollgate's role, the only role that a fenced cluster accepts. */
async function lockoutObstacles(sessions: Sessions, cluster: ClusterSpec): Promise<Obstacle[]> {
  const { node, withClient } = await locatePrimary(sessions, cluster);
  const { user } = settingsOf(cluster);
  const roles = await withClient((session) =>
    queryValues<string>(
      session,
      // Any session can use Patroni's application name, so consider only superusers.
      `SELECT DISTINCT a.usename::text FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid AND r.rolsuper
        WHERE a.backend_type = 'client backend' AND ${isPatroniSession}`,
    ),
  );
  if (roles.length === 1 && roles[0] === user) return [];
  const observed =
    roles.length === 0 ? `has no superuser session on ${node}` : `connects to ${node} as ${roles.join(', ')}`;
  return [
    {
      code: 'PATRONI_SHUT_OUT',
      node,
      message: `Patroni ${observed}, but a cluster that is fenced during the upgrade accepts connections only from rollgate's role ${user}. If Patroni is locked out, it restarts the server or fails over`,
      remedy: `Set settings.user for ${cluster.name} to Patroni's superuser (postgresql.authentication.superuser).`,
    },
  ];
}

/**
 * Reports that reverse replication cannot be synchronous while Patroni selects the synchronous standbys.
 * https://patroni.readthedocs.io/en/latest/replication_modes.html#synchronous-mode
 */
export const synchronousModeObstacles = ({ name }: ClusterSpec, settings: DynamicConfig): Obstacle[] =>
  isSynchronous(settings)
    ? [
        {
          code: 'PATRONI_SYNCHRONOUS',
          message: `reverse replication cannot be synchronous, because synchronous_mode is enabled on ${name} and Patroni controls synchronous_standby_names`,
          remedy: `Set observe.synchronousReverse to false and use --accept reverse-asynchronous. Alternatively, if ${name} can do without a synchronous standby until the upgrade is finalized, run "patronictl edit-config -s synchronous_mode=false".`,
          acceptAs: 'reverse-asynchronous',
        },
      ]
    : [];

export const withPatroniRemedy = (obstacle: Obstacle, managed: readonly string[]): Obstacle =>
  obstacle.node !== undefined && managed.includes(obstacle.node) && obstacle.usesAlterSystem
    ? {
        ...obstacle,
        remedy: `Patroni manages this node, so make the following change with patronictl edit-config instead of ALTER SYSTEM. ${obstacle.remedy}`,
      }
    : obstacle;

/**
 * Drops the slots that a failover left on a previous primary. Patroni would not notice them until it
 * restarts. A synchronized slot cannot be dropped, and disappears with its original.
 */
async function dropLeftoverSlots({ withClient }: Server): Promise<void> {
  const drop = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots s
    WHERE ${isRollgateSlot('slot_name')} AND (to_jsonb(s) ->> 'synced')::bool IS NOT TRUE`;
  try {
    await withClient((session) => queryValues(session, drop));
  } catch (error) {
    if (!isUnreachable(error)) throw error;
  }
}
