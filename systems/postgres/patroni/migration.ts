import type { ClusterSpec, MigrationFacet, Obstacle, Pair, Side } from '../../../core/index.js';
import { RollgateError, senderOf } from '../../../core/index.js';
import { residueOf } from '../major/closing-down.js';
import { ofPatroni } from '../major/cutover/clients.js';
import { ourSlots } from '../server/objects.js';
import { isUnreachable, primaryIfThere, primaryOf, type Server, serverOf } from '../server/primary.js';
import { columnOf } from '../server/query.js';
import { isManaged, type Sessions, settingsOf } from '../server/sessions.js';
import type { PatroniClient } from './client.js';
import { readPatroni } from './facts.js';
import { ignoredOf, ignoreSlots } from './ignore-slots.js';
import { patroniObstacles } from './obstacles.js';
import { readShared } from './shared-settings.js';
import { isSynchronous, type SharedSettings } from './status.js';

/** Obstacles of a node that is to be restarted, or of a primary that is to move. */
const ofUpgrades: readonly string[] = ['PATRONI_ASYNCHRONOUS', 'PATRONI_PENDING_RESTART', 'PATRONI_WATCHDOG'];

interface Dependencies {
  readonly client: PatroniClient;
  readonly sessions: Sessions;
}

/** A storage migration where Patroni manages a side, which then needs to know of our slots and to be let in by a fence. */
export function migrationUnderPatroni(
  own: MigrationFacet,
  { client, sessions }: Dependencies,
): MigrationFacet {
  const managed = (pair: Pair): readonly (readonly [Side, ClusterSpec])[] =>
    (['source', 'destination'] as const)
      .map((side) => [side, pair[side]] as const)
      .filter(([, c]) => isManaged(c));

  const together = async (pair: Pair, obstacles: readonly Obstacle[]): Promise<Obstacle[]> => {
    const found = await Promise.all(
      managed(pair).map((side) => sideObstacles({ client, sessions }, ...side)),
    );
    const nodes = managed(pair).flatMap(([, { nodes: all }]) => all.map((n) => n.id));
    return [...obstacles.map((o) => inItsWords(o, nodes)), ...found.flat()];
  };
  /** Patroni gets its list back on a side where nothing of ours is left, whatever has become of the other. */
  const giveBack = async (pair: Pair): Promise<void> => {
    for (const [, cluster] of managed(pair)) {
      const at = await primaryIfThere(sessions, cluster);
      if (at instanceof RollgateError || (await at.on(residueOf)).length > 0) continue;
      await Promise.all(cluster.nodes.map(({ id }) => dropLeftSlots(serverOf(sessions, cluster, id))));
      await ignoreSlots(client, cluster, slots, false);
    }
  };

  return {
    ...own,
    async inspect(pair, ctx) {
      const view = await own.inspect(pair, ctx);
      const residue: Record<Side, readonly string[]> = { ...view.residue };
      for (const [side, cluster] of managed(pair)) {
        const named = ignoredOf(slots, await readShared(client, cluster).catch(() => undefined));
        residue[side] = [...residue[side], ...named.map((name) => `${name} in Patroni's ignore_slots`)];
      }
      return { ...view, residue, obstacles: await together(pair, view.obstacles) };
    },
    async obstacles(pair, direction, ctx) {
      const found = await own.obstacles(pair, direction, ctx);
      // A state of Patroni must not keep the way back shut.
      return direction === 'back' ? found : together(pair, found);
    },
    async prepare(pair, ctx) {
      for (const [, cluster] of managed(pair)) await ignoreSlots(client, cluster, slots, true);
      await own.prepare(pair, ctx);
    },
    async synchronousRequest(pair, direction, ctx) {
      const cluster = pair[senderOf(direction)];
      const [found] = isManaged(cluster) ? synchronous(cluster, await readShared(client, cluster)) : [];
      if (found) throw new RollgateError('SYSTEM_REFUSED', found.message, found.remedy);
      return own.synchronousRequest(pair, direction, ctx);
    },
    openSurvivor: (pair, ctx) => own.openSurvivor(pair, ctx).finally(() => giveBack(pair)),
    accept: (pair, ...input) => own.accept(pair, ...input).finally(() => giveBack(pair)),
    discard: (pair, ctx) => own.discard(pair, ctx).finally(() => giveBack(pair)),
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
      // The fence of the source asks its primary what every other member has.
      (o) => !ofUpgrades.includes(o.code) && (o.code !== 'PATRONI_CASCADE' || side === 'source'),
    ),
    ...(await shutOut(sessions, cluster)),
    ...(side === 'destination' && typeof shared !== 'string' ? synchronous(cluster, shared.settings) : []),
  ];
}

/** Patroni has to log in as rollgate's role: a fence lets in no other. */
async function shutOut(sessions: Sessions, cluster: ClusterSpec): Promise<Obstacle[]> {
  const { node, on } = await primaryOf(sessions, cluster);
  const { user } = settingsOf(cluster);
  const roles = await on((session) =>
    columnOf<string>(
      session,
      // Any session may have that name; Patroni's is a superuser's.
      `SELECT DISTINCT a.usename::text FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid AND r.rolsuper
        WHERE a.backend_type = 'client backend' AND ${ofPatroni}`,
    ),
  );
  if (roles.length === 1 && roles[0] === user) return [];
  const seen =
    roles.length === 0 ? `has no superuser session on ${node}` : `connects to ${node} as ${roles.join(', ')}`;
  return [
    {
      code: 'PATRONI_SHUT_OUT',
      node,
      message: `Patroni ${seen}, but a cluster that is fenced during the upgrade accepts connections only from rollgate's role ${user}. If Patroni is locked out, it restarts the server or fails over`,
      remedy: `Set settings.user for ${cluster.name} to Patroni's superuser (postgresql.authentication.superuser).`,
    },
  ];
}

/** Patroni sets who confirms: https://patroni.readthedocs.io/en/latest/replication_modes.html#synchronous-mode */
export const synchronous = ({ name }: ClusterSpec, settings: SharedSettings): Obstacle[] =>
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

export const inItsWords = (obstacle: Obstacle, managed: readonly string[]): Obstacle =>
  obstacle.node !== undefined && managed.includes(obstacle.node) && obstacle.usesAlterSystem
    ? {
        ...obstacle,
        remedy: `Patroni manages this node, so make the following change with patronictl edit-config instead of ALTER SYSTEM. ${obstacle.remedy}`,
      }
    : obstacle;

/**
 * Drop our slots on a node that was the primary before a failover: Patroni does not look for them again by itself before it
 * is restarted.
 */
async function dropLeftSlots({ on }: Server): Promise<void> {
  const drop =
    'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = ANY ($1)';
  try {
    await on((session) => columnOf(session, drop, [ourSlots]));
  } catch (error) {
    if (!isUnreachable(error)) throw error;
  }
}

const slots = { names: ourSlots, type: 'logical' } as const;
