import { type ClusterSpec, type EffectContext, type Obstacle, RollgateError } from '../../../core/index.js';
import type { GrowthFacet, GrowthProspect, WantedGrowth } from '../../../core/ports/growth.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import type { Machine } from '../clone/machine.js';
import { askMembers, askPrimary, type Member, streamingFrom, without } from '../clone/members.js';
import { obstacleOf, placeObstacles, sizesOf, sourceObstacles } from '../clone/prerequisites.js';
import { dropSlot } from '../clone/slot.js';
import { beforeOf, noteBefore } from '../growth/before.js';
import { endBackups, lookAtDisks, setAside } from '../growth/directory.js';
import { isNeeded, joinerOf, primaryBeside } from '../growth/growth.js';
import { causedByJoiners, noProspect } from '../growth/inspect.js';
import type { GrowthDependencies } from '../growth/joiner.js';
import { ifUnreachable } from '../server/unreachable.js';
import { ensureSlot, slotOf } from '../upgrade/carry-slots.js';
import type { PatroniClient } from './client.js';
import { joinerObstacles } from './joiner.js';
import { changeNothing, changeShared, readShared } from './shared-settings.js';
import { ClusterStatus, confirms, hasTag, isStrict, isSynchronous, NodeStatus } from './status.js';

type Dependencies = GrowthDependencies & { readonly client: PatroniClient };

/** Patroni makes a replica of a node that it finds without data: https://patroni.readthedocs.io/en/latest/replica_bootstrap.html */
export function growthUnderPatroni(deps: Dependencies): GrowthFacet {
  const { client, sessions } = deps;
  return {
    inspect: (cluster, wanted, ctx) => inspect(deps, cluster, wanted, ctx).catch(noProspect),

    async retire(cluster, joining, { suffix, forGood, stopMs }, ctx) {
      const { node } = joining;
      const { added, becomesSynchronous } = beforeOf(joining);
      const others = without(cluster, node);
      const primary = await primaryBeside(deps, cluster, node);
      const machine = joinerOf(deps, cluster, node, ctx);
      const shared = await readShared(client, others);
      const able = await confirming(client, primary);
      const isLast = others.nodes.length < 3 || !others.nodes.some((n) => added.includes(n.id));
      if (isSynchronous(shared) && forGood && becomesSynchronous && isLast) {
        await machine.host.lock.claim(ctx);
        await changeShared(client, others, { synchronous_mode: false });
      } else if (isSynchronous(shared) && isStrict(shared) && able.join() === node)
        throw isNeeded(node, primary);
      if (forGood && becomesSynchronous && isLast) {
        const waitsForNone = async () =>
          (await askPrimary(sessions, others)).settings['synchronous_standby_names'] === '';
        await untilLeaderHas(client, primary, 'disable synchronous replication', waitsForNone, ctx);
      }

      const launch = deps.launch(cluster, node);
      await machine.host.lifecycle.stop(launch, { timeoutMs: stopMs, pollMs: 200, wholly: true }, ctx);
      await endBackups(machine);
      const kept = await setAside(deps.host, machine, suffix, launch);
      if (forGood) {
        const isForgotten = async () => !(await membersOf(client, primary)).some((m) => m.name === node);
        await untilLeaderHas(client, primary, `remove ${node} from its member list`, isForgotten, ctx);
      }
      const slot = slotOf(node);
      await dropSlot(primary, slot, node, ctx);
      // It may have been lost. Patroni does not always look whether a slot that it has made is still there.
      if (!forGood && primary.slots.some((s) => s.name === slot))
        await primary.on((session) => ensureSlot(session, slot));
      return kept;
    },

    async fill(cluster, { node }, ctx) {
      const machine = joinerOf(deps, cluster, node, ctx);
      const joined = await joinedOf(deps, without(cluster, node));
      // Installing a package may have changed its files since they were looked at.
      const wrong = (await joinerObstacles(deps, cluster, machine, joined)).find(
        (o) => o.code === 'PATRONI_JOINER',
      );
      if (wrong) throw new RollgateError('SYSTEM_REFUSED', wrong.message, wrong.remedy);
      await machine.host.data.create(ctx);
    },

    async start(cluster, { node }, ctx) {
      const machine = joinerOf(deps, cluster, node, ctx);
      try {
        await machine.host.lifecycle.start(deps.launch(cluster, node), ctx);
      } catch (error) {
        // A host waits a minute for the server.
        if (!(error instanceof RollgateError) || error.code !== 'HOST_START_FAILED') throw error;
        if (!(await untilCopied(deps, cluster, machine))) throw error;
      }
      // The leader makes its slot now, and not only in its next round.
      const primary = await askPrimary(sessions, without(cluster, node));
      await changeNothing(client, cluster, primary.node);
    },

    async admit(cluster, joining, ctx) {
      const primary = await askPrimary(sessions, cluster);
      if (!beforeOf(joining).becomesSynchronous || (await confirming(client, primary)).length < 2) return;
      if (!isSynchronous(await readShared(client, cluster))) {
        const { host } = joinerOf(deps, cluster, joining.node, ctx);
        await host.lock.claim(ctx);
        await changeShared(client, cluster, { synchronous_mode: true });
      }
      await untilLeaderHas(
        client,
        primary,
        'select a synchronous standby',
        async () => (await membersOf(client, primary)).some(confirms),
        ctx,
      );
    },
  };
}

const membersOf = async (client: PatroniClient, { cluster, node }: Member) =>
  (await client.get(cluster, node, '/cluster', ClusterStatus)).members;

/** The members that Patroni could let confirm commits now. */
const confirming = async (client: PatroniClient, primary: Member): Promise<string[]> =>
  (await membersOf(client, primary))
    .filter((m) => streamingFrom(primary).includes(m.name.toLowerCase()) && !hasTag(m, 'nosync'))
    .map((m) => m.name);

/** A member is forgotten after `ttl`, by default 30 s; all else is done in the next round. @throws SYSTEM_REFUSED */
async function untilLeaderHas(
  client: PatroniClient,
  { cluster, node }: Member,
  what: string,
  holds: () => Promise<boolean>,
  ctx: EffectContext,
): Promise<void> {
  const timeoutMs = (Number((await readShared(client, cluster))['ttl'] ?? 30) + 60) * 1000;
  await changeNothing(client, cluster, node);
  if (await waitUntil(holds, { timeoutMs, pollMs: 500 }, ctx)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `Patroni on ${node} did not ${what} within ${timeoutMs} ms`,
    `Check the Patroni log on ${node}, then retry.`,
  );
}

/** `undefined`: no Patroni answers there. */
const stateOf = (client: PatroniClient, cluster: ClusterSpec, node: string): Promise<string | undefined> =>
  client.get(cluster, node, '/patroni', NodeStatus).then((status) => status.state, ifUnreachable(undefined));

/** Patroni begins a copy that fails again and again, with pauses: a minute of these, or of silence, is the end. */
async function untilCopied(
  { client, launch }: Dependencies,
  cluster: ClusterSpec,
  { id, host, ctx }: Machine,
): Promise<boolean> {
  for (let idle = 0; idle < 60;) {
    if ((await stateOf(client, cluster, id)) !== 'creating replica') {
      if ((await host.lifecycle.status(launch(cluster, id), ctx)).kind === 'running') return true;
      idle++;
    }
    ctx.heartbeat({ node: id, waitingFor: 'Patroni to create the replica' });
    await sleep(1000, ctx.signal);
  }
  return false;
}

async function joinedOf({ sessions, client }: Dependencies, cluster: ClusterSpec) {
  const members = await askMembers(sessions, cluster);
  const { patroni } = await client.get(cluster, members.primary.node, '/patroni', NodeStatus);
  return { ...members, scope: patroni.scope, shared: await readShared(client, cluster) };
}

async function inspect(
  deps: Dependencies,
  cluster: ClusterSpec,
  wanted: WantedGrowth,
  ctx: EffectContext,
): Promise<GrowthProspect> {
  const { client } = deps;
  const { rebuild, add, begun } = wanted;
  const joining = [...rebuild, ...add];
  const joined = await joinedOf(deps, without(cluster, ...joining));
  const { primary, shared } = joined;
  const slots = Object.fromEntries(joining.map((id) => [id, slotOf(id)]));
  const obstacles = await sourceObstacles(primary, joinerOf(deps, cluster, primary.node, ctx), wanted, slots);
  const sizes = await sizesOf(primary);
  for (const id of joining) {
    const machine = joinerOf(deps, cluster, id, ctx);
    try {
      const { places } = await lookAtDisks(machine, primary.tablespaces);
      obstacles.push(
        ...placeObstacles(machine, places, begun.includes(id) ? undefined : sizes),
        ...(await joinerObstacles(deps, cluster, machine, joined)),
      );
      if (add.includes(id) && !begun.includes(id) && (await stateOf(client, cluster, id)) !== undefined) {
        obstacles.push({
          code: 'PATRONI_JOINER',
          node: id,
          message: `Patroni is already running on ${id}`,
          remedy: `Stop the Patroni unit on ${id}. rollgate starts it during the run.`,
        });
      }
    } catch (error) {
      obstacles.push(obstacleOf(error, id));
    }
  }
  if (wanted.maxRate !== undefined) {
    obstacles.push({
      code: 'PATRONI_JOINER',
      message: 'maxRate is not supported for Patroni clusters, because Patroni takes the base backup',
      remedy:
        'Remove maxRate, and set max-rate under postgresql.basebackup in the Patroni configuration of the new nodes.',
    });
  }
  const able = await confirming(client, primary);
  if (isSynchronous(shared) && able.length === 1 && able[0] === rebuild[0])
    obstacles.push(soleReplica(able.join(), isStrict(shared)));

  const isAsked =
    !isSynchronous(shared) && (wanted.synchronous ?? wanted.members.length + rebuild.length === 1);
  const becomesSynchronous = isAsked && new Set([...able, ...joining]).size >= 2;
  const members = await membersOf(client, primary);
  const timelines = new Set(members.flatMap((m) => (joining.includes(m.name) ? [] : (m.timeline ?? []))));
  return {
    obstacles,
    cures: [
      ...causedByJoiners(primary, wanted),
      ...(becomesSynchronous ? ['PATRONI_ASYNCHRONOUS', 'PATRONI_HANDOVER'] : []),
      ...(members.every((m) => cluster.nodes.some((n) => n.id === m.name)) ? ['PATRONI_MEMBER'] : []),
      ...(timelines.size < 2 ? ['PATRONI_TIMELINES'] : []),
    ],
    notes:
      isAsked && !becomesSynchronous
        ? ['synchronous_mode remains off, because rollgate enables it only with at least two replicas']
        : [],
    joinsAs: 'replica',
    effects: {
      fill: ['leaves the data directory empty, so that Patroni creates the replica when it starts'],
      admit: becomesSynchronous ? ['enables synchronous_mode once two replicas are streaming'] : [],
    },
    before: noteBefore({ added: [...add], becomesSynchronous }),
  };
}

const soleReplica = (node: string, isStrictMode: boolean): Obstacle => ({
  code: isStrictMode ? 'COMMITS_WOULD_WAIT' : 'PATRONI_ASYNCHRONOUS',
  message: `${node} is the only eligible synchronous standby, so commits would ${isStrictMode ? 'block (synchronous_mode_strict)' : 'be acknowledged without replication'} while it is rebuilt`,
  remedy: 'Add another replica first.',
  ...(!isStrictMode && { acceptAs: 'asynchronous-replication' }),
});
