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
} from '../../core/index.js';
import type { GrowthFacet } from '../../core/ports/growth.js';
import { withOnly } from '../../core/with-only.js';
import { growthByMembership } from '../growth-by-membership.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterContext, type AdapterDependencies, callAdapter } from './adapter.js';
import type { Describe } from './describe.js';
import { nodesIn } from './groups.js';
import { launch } from './launch.js';
import type { Verb } from './protocol.js';

interface Dependencies extends AdapterDependencies, Pick<DataSystem, 'observe'> {
  readonly describe: Describe;
  readonly membership: MembershipFacet;
}

const neededVerbs: readonly Verb[] = ['add', 'promote', 'remove'];

/** For a node that was started to say whose it is, and for one to stop. One that says it later passes no gate either. */
const limits = { timeoutMs: 60_000, pollMs: 100 };

const ownStart =
  'each new node is started with an empty data directory; its service must wait to join the existing cluster and must not bootstrap a new cluster (see docs/your-own-service.md)';

/** Growth by the verbs that change the list of members. Each group has a list of its own, and grows as if it were the cluster. */
export function createGrowth(deps: Dependencies): GrowthFacet {
  const growth = ofOneGroup(deps);
  const around = (cluster: ClusterSpec, node: NodeId): ClusterSpec =>
    withOnly(cluster, nodesIn(cluster, nodeSpec(cluster, node).group));
  return {
    async inspect(cluster, wanted, ctx) {
      const groups = groupsIn(cluster);
      // Also those to which nobody is added: their nodes are restarted too.
      const prospects = await Promise.all(
        groups.map(async (group) => {
          const ids = nodesIn(cluster, group);
          const own = (some: readonly NodeId[]): NodeId[] => some.filter((id) => ids.includes(id));
          const { members, add, rebuild, begun } = wanted;
          const here = { members: own(members), add: own(add), rebuild: own(rebuild), begun: own(begun) };
          const prospect = await growth.inspect(withOnly(cluster, ids), { ...wanted, ...here }, ctx);
          const named = (o: Obstacle): Obstacle =>
            groups.length > 1 ? { ...o, message: `${group}: ${o.message}` } : o;
          return { ...prospect, obstacles: prospect.obstacles.map(named) };
        }),
      );
      return prospects.reduce((all, one) => ({
        ...all,
        obstacles: [...all.obstacles, ...one.obstacles],
        notes: [...new Set([...all.notes, ...one.notes])],
      }));
    },
    retire: (cluster, joining, ...rest) => growth.retire(around(cluster, joining.node), joining, ...rest),
    fill: (cluster, joining, ctx) => growth.fill(around(cluster, joining.node), joining, ctx),
    start: (cluster, joining, ctx) => growth.start(around(cluster, joining.node), joining, ctx),
    admit: (cluster, joining, ctx) => growth.admit(around(cluster, joining.node), joining, ctx),
  };
}

function ofOneGroup(deps: Dependencies): GrowthFacet {
  const growth = growthByMembership({
    ...deps,
    launch,
    inspect: () => Promise.resolve({ notes: [ownStart] }),
  });
  return {
    ...growth,
    async inspect(cluster, wanted, ctx) {
      const { system, verbs } = await deps.describe(cluster, ctx);
      const prospect = await growth.inspect(cluster, wanted, ctx);
      const lacking = neededVerbs.filter((verb) => !verbs.includes(verb)).map((verb) => `"${verb}"`);
      if (lacking.length === 0) return prospect;
      const obstacle = {
        code: 'GROWTH_UNSUPPORTED',
        message: `cannot add nodes because the ${system} adapter does not implement ${lacking.join(', ')}`,
        remedy:
          'Implement "add", "promote" and "remove" in the adapter (see docs/reference/adapter.md), then restart the workers.',
      };
      return { ...prospect, obstacles: [obstacle] };
    },
    async start(cluster, joining, ctx) {
      const adapter = { ...deps, cluster, ctx };
      const spec = nodeSpec(cluster, joining.node);
      // An attempt before this one may have started it, and beside a second primary the members are not known.
      await follows(adapter, spec.id);
      const isEarlyVoter = await votesBeforePromotion(adapter, spec.id);
      // Start it in either case: the quorum may depend on it now.
      await growth.start(cluster, joining, ctx);
      const isSettled = async (): Promise<boolean> =>
        (await follows(adapter, spec.id)) ||
        (await deps.host(spec).lifecycle.status(launch(cluster, spec.id), ctx)).kind === 'stopped';
      await waitUntil(isSettled, limits, ctx);
      if (!isEarlyVoter) return;
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `the adapter's "add" operation made ${spec.id} a voter before the node had any data. rollgate started the node. If the node is needed for a quorum, writes are blocked until it catches up`,
        `When the cluster has a quorum, roll back the run to remove ${spec.id}. Then change "add" to create a learner, and verify the change with rollgate adapter test.`,
      );
    },
  };
}

/** A growth records a later checkpoint than `filled` before it promotes a node. */
async function votesBeforePromotion(adapter: AdapterContext & Dependencies, node: NodeId): Promise<boolean> {
  const { cluster, ctx } = adapter;
  const members = await adapter.membership.members(cluster, ctx);
  if (!members.some((member) => member.node === node && member.role === 'voter')) return false;
  const spec = nodeSpec(cluster, node);
  return (await adapter.host(spec).data.readMode(ctx))?.checkpoint === 'filled';
}

/**
 * Whether a node that joins is known to have found its cluster. One that has founded its own is stopped at once: what it
 * acknowledged to a client would be lost.
 * @throws SYSTEM_REFUSED
 */
async function follows(adapter: AdapterContext & Dependencies, node: NodeId): Promise<boolean> {
  const { cluster, ctx } = adapter;
  const said = await callAdapter(adapter, node, 'observe', {}).catch((error: unknown) => {
    if (error instanceof RollgateError) return undefined;
    throw error;
  });
  if (!said || said.role === 'none') return false;
  const members = await adapter.observe(
    { ...cluster, nodes: cluster.nodes.filter((n) => n.id !== node) },
    ctx,
  );
  const [identity] = nodesOf(members).flatMap((n) => valueOf(n.identity) ?? []);
  if (identity === undefined) return false;
  // Where a cluster is known by a name from a file, the new one has that too.
  const leadsAlone = said.role === 'primary' && said.voters?.length === 1;
  if (said.cluster === identity && !leadsAlone) return true;
  const spec = nodeSpec(cluster, node);
  await adapter.host(spec).lifecycle.stop(launch(cluster, node), limits, ctx);
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} was stopped because it became a ${said.role} in a separate cluster (${said.cluster}) instead of joining cluster ${identity}`,
    "Abort the run, which moves the node's data aside without deleting it. Configure the service not to bootstrap a cluster when rollgate's state file <dataDir>.rollgate-mode.json exists (see docs/your-own-service.md). Then start a new run.",
  );
}
