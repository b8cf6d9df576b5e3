import {
  type ClusterSpec,
  type DataSystem,
  groupsIn,
  type MembershipFacet,
  type NodeId,
  nodesOf,
  nodeSpec,
  type Obstacle,
  RollgateError,
  valueOf,
} from '../../../core/index.js';
import type { GrowthFacet } from '../../../core/ports/growth.js';
import { withOnly } from '../../../core/with-only.js';
import { growthByMembership } from '../growth-by-membership.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterContext, type AdapterDependencies, callAdapter } from './adapter.js';
import { type Describe, lacks } from './describe.js';
import { nodesIn } from './groups.js';
import { launch } from './launch.js';
import { withAlternatives } from './limited-growth.js';
import type { Verb } from './protocol.js';

interface Dependencies extends AdapterDependencies, Pick<DataSystem, 'observe'> {
  readonly describe: Describe;
  readonly membership: MembershipFacet;
}

/**
 * The limits for a started node to report its cluster, and for a node to stop. A node that reports the wrong
 * cluster later still fails the health gates.
 */
const limits = { timeoutMs: 60_000, pollMs: 100 };

const emptyStartNote =
  'each new node is started with an empty data directory; its service must wait to join the existing cluster and must not bootstrap a new cluster (see docs/your-own-service.md)';

/** Each replication group has its own member list and is treated as a separate cluster. */
export function createGrowth(deps: Dependencies): GrowthFacet {
  const growth = withAlternatives(deps, createGroupGrowth(deps), async (cluster, { node }, ctx) => {
    await verifyJoined({ ...deps, cluster, ctx }, node);
  });
  const groupOf = (cluster: ClusterSpec, node: NodeId): ClusterSpec =>
    withOnly(cluster, nodesIn(cluster, nodeSpec(cluster, node).group));
  return {
    async inspect(cluster, request, ctx) {
      const groups = groupsIn(cluster);
      // Inspect groups without new nodes too, because the run may also restart their nodes.
      const preflights = await Promise.all(
        groups.map(async (group) => {
          const ids = nodesIn(cluster, group);
          const inGroup = (nodes: readonly NodeId[]): NodeId[] => nodes.filter((id) => ids.includes(id));
          const { members, add, rebuild, begun } = request;
          const scoped = {
            members: inGroup(members),
            add: inGroup(add),
            rebuild: inGroup(rebuild),
            begun: inGroup(begun),
          };
          const preflight = await growth.inspect(withOnly(cluster, ids), { ...request, ...scoped }, ctx);
          const withGroup = (o: Obstacle): Obstacle =>
            groups.length > 1 ? { ...o, message: `${group}: ${o.message}` } : o;
          return { ...preflight, obstacles: preflight.obstacles.map(withGroup) };
        }),
      );
      return preflights.reduce((all, next) => ({
        ...all,
        obstacles: [...all.obstacles, ...next.obstacles],
        notes: [...new Set([...all.notes, ...next.notes])],
      }));
    },
    retire: (cluster, joining, ...rest) => growth.retire(groupOf(cluster, joining.node), joining, ...rest),
    fill: (cluster, joining, ctx) => growth.fill(groupOf(cluster, joining.node), joining, ctx),
    start: (cluster, joining, ctx) => growth.start(groupOf(cluster, joining.node), joining, ctx),
    enroll: (cluster, joining, ctx) => growth.enroll(groupOf(cluster, joining.node), joining, ctx),
    restartMembers: (cluster, joining, ...rest) =>
      growth.restartMembers(groupOf(cluster, joining.node), joining, ...rest),
    prepareRemoval: (cluster, joining, ctx) =>
      growth.prepareRemoval(groupOf(cluster, joining.node), joining, ctx),
    admit: (cluster, joining, ctx) => growth.admit(groupOf(cluster, joining.node), joining, ctx),
  };
}

/** Adds checks for a faulty adapter or service to the generic growth steps of one group. */
function createGroupGrowth(deps: Dependencies): GrowthFacet {
  const growth = growthByMembership({
    ...deps,
    launch,
    inspect: () => Promise.resolve({ notes: [emptyStartNote] }),
  });
  return {
    ...growth,
    async inspect(cluster, request, ctx) {
      const description = await deps.describe(cluster, ctx);
      const { system, verbs } = description;
      const neededVerbs: Verb[] = lacks(description, 'learners')
        ? ['add', 'remove']
        : ['add', 'promote', 'remove'];
      const preflight = await growth.inspect(cluster, request, ctx);
      const missing = neededVerbs.filter((verb) => !verbs.includes(verb)).map((verb) => `"${verb}"`);
      if (missing.length === 0) return preflight;
      const obstacle: Obstacle = {
        code: 'GROWTH_UNSUPPORTED',
        message: `cannot add nodes because the ${system} adapter does not implement ${missing.join(', ')}`,
        remedy:
          'Implement the missing operations (see docs/reference/adapter.md), then restart the workers. If the service has no learners, list "learners" under "lacks" instead of implementing "promote".',
      };
      return { ...preflight, obstacles: [obstacle] };
    },
    async start(cluster, joining, ctx) {
      const adapter = { ...deps, cluster, ctx };
      const spec = nodeSpec(cluster, joining.node);
      // An earlier attempt may have started the node. Check it first, because a second primary makes the
      // member list unreadable.
      await verifyJoined(adapter, spec.id);
      const isEarlyVoter = await votesBeforePromotion(adapter, spec.id);
      // Start the node even if it became a voter too early, because the quorum may now depend on it.
      await growth.start(cluster, joining, ctx);
      const hasJoinedOrStopped = async (): Promise<boolean> =>
        (await verifyJoined(adapter, spec.id)) ||
        (await deps.host(spec).lifecycle.status(launch(cluster, spec.id), ctx)).kind === 'stopped';
      // This wait exists only to stop a node that bootstraps its own cluster. A timeout or an exited process
      // is left to the health checks that follow.
      await waitUntil(hasJoinedOrStopped, limits, ctx);
      if (!isEarlyVoter) return;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `the adapter's "add" operation made ${spec.id} a voter before the node had any data. rollgate started the node. If the node is needed for a quorum, writes are blocked until it catches up`,
        `When the cluster has a quorum, roll back the run to remove ${spec.id}. Then change "add" to create a learner or list "learners" under "lacks", and verify the change with rollgate adapter test.`,
      );
    },
  };
}

/**
 * Returns whether `add` wrongly created a voter. On a retry, the node may also be a voter because the run
 * promoted it. The mode file next to the data directory tells the two apart: its checkpoint is `filled` after
 * `add`, and the run advances it before the promotion.
 */
async function votesBeforePromotion(adapter: AdapterContext & Dependencies, node: NodeId): Promise<boolean> {
  const { cluster, ctx } = adapter;
  const members = await adapter.membership.members(cluster, ctx);
  if (!members.some((member) => member.node === node && member.role === 'voter')) return false;
  const spec = nodeSpec(cluster, node);
  return (await adapter.host(spec).data.readMode(ctx))?.checkpoint === 'filled';
}

/**
 * Returns whether a new node is known to have joined the cluster. A node that bootstrapped its own cluster is
 * stopped immediately, because any write that it acknowledged would be lost.
 * @throws SYSTEM_REFUSED after stopping the node.
 */
async function verifyJoined(adapter: AdapterContext & Dependencies, node: NodeId): Promise<boolean> {
  const { cluster, ctx } = adapter;
  const state = await callAdapter(adapter, node, 'observe', {}).catch((error: unknown) => {
    if (error instanceof RollgateError) return undefined;
    throw error;
  });
  // The node is not responding yet, or belongs to no cluster so far.
  if (!state || state.role === 'none') return false;
  const nodes = cluster.nodes.filter((n) => n.id !== node);
  const members = await adapter.observe({ ...cluster, nodes }, ctx);
  const [identity] = nodesOf(members).flatMap((n) => valueOf(n.identity) ?? []);
  if (identity === undefined) return false;
  // If the cluster ID comes from a configuration file, a separate cluster has the same ID.
  const leadsAlone = state.role === 'primary' && state.voters?.length === 1;
  if (state.cluster === identity && !leadsAlone) return true;
  const spec = nodeSpec(cluster, node);
  await adapter.host(spec).lifecycle.stop(launch(cluster, node), limits, ctx);
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} was stopped because it became a ${state.role} in a separate cluster (${state.cluster}) instead of joining cluster ${identity}`,
    "Abort the run, which moves the node's data aside without deleting it. Configure the service not to bootstrap a cluster when rollgate's state file <dataDir>.rollgate-mode.json exists (see docs/your-own-service.md). Then start a new run.",
  );
}
