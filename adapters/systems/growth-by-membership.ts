import { plural } from '../../core/format.js';
import {
  type ClusterSpec,
  type ClusterView,
  type DataSystem,
  type EffectContext,
  findNode,
  type HostLookup,
  type Member,
  type MembershipFacet,
  type NodeId,
  nodesOf,
  nodeSpec,
  type NodeSpec,
  type Obstacle,
  RollgateError,
  valueOf,
} from '../../core/index.js';
import type { GrowthFacet, GrowthPreflight, GrowthRequest } from '../../core/ports/growth.js';

interface Dependencies extends Pick<DataSystem, 'observe' | 'launch'> {
  readonly host: HostLookup;
  /** The system's membership operations, including any system-specific work that a growth step requires. */
  readonly membership: MembershipFacet;
  /** Runs system-specific preflight checks. It is called only if the member list could be read. */
  readonly inspect?: (
    cluster: ClusterSpec,
    request: GrowthRequest,
    state: ClusterState,
    ctx: EffectContext,
  ) => Promise<Partial<Pick<GrowthPreflight, 'obstacles' | 'notes' | 'cures' | 'effects'>>>;
  /**
   * The name of a file in the data directory that prevents the node's service from starting. The file stays
   * in place when the data is moved aside, unless the node is removed permanently.
   */
  readonly startBlocker?: string;
}

/**
 * The member list, and an observation of the nodes. During planning, the observation omits new nodes that
 * have not started to join.
 */
interface ClusterState {
  readonly listed: readonly Member[];
  readonly view: ClusterView;
}

/**
 * With fewer voters, every member is needed for a quorum, so none can be restarted without blocking writes.
 */
const minVoters = 3;
const pollMs = 100;

/**
 * Implements `rollgate grow` for systems that have a member list and send their data to new members
 * themselves, such as etcd. A node is added as a learner (`fill`), started (`start`) and promoted to a voter
 * (`admit`).
 *
 * A node that is rebuilt is first removed from the member list (`retire`). If it kept its identity without
 * its data, the cluster would rely on it for acknowledged writes that it no longer has.
 */
export function growthByMembership(deps: Dependencies): GrowthFacet {
  const { membership, host, launch, startBlocker } = deps;
  return {
    inspect: (cluster, request, ctx) => inspect(deps, cluster, request, ctx),
    async retire(cluster, { node }, { suffix, forGood: isPermanent, stopMs }, ctx) {
      requireRemovable(await readState(deps, cluster, ctx), node);
      const spec = nodeSpec(cluster, node);
      const limits = { timeoutMs: stopMs, pollMs };
      await membership.removeMember(cluster, node, limits, ctx);
      await host(spec).lifecycle.stop(launch(cluster, node), limits, ctx);
      const kept = await moveDataAside(deps, cluster, spec, suffix, ctx);
      if (isPermanent && startBlocker !== undefined && (await host(spec).data.inspect(ctx)))
        await host(spec).files.remove(startBlocker, ctx);
      return kept === undefined ? {} : { kept };
    },
    async fill(cluster, { node }, ctx) {
      await host(nodeSpec(cluster, node)).data.create(ctx);
      await membership.addLearner(cluster, node, ctx);
    },
    start: (cluster, { node }, ctx) => membership.startMember(cluster, node, ctx),
    admit: (cluster, { node }, ctx) => membership.promoteLearner(cluster, node, ctx),
  };
}

const readState = async (
  deps: Dependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<ClusterState> => ({
  listed: await deps.membership.members(cluster, ctx),
  view: await deps.observe(cluster, ctx),
});

function isServing({ view }: ClusterState, node: NodeId | undefined): boolean {
  const nodeView = node === undefined ? undefined : findNode(view, node);
  return nodeView !== undefined && valueOf(nodeView.serving) === true;
}

/**
 * Returns why the other voters would have no quorum after removing `node`, or undefined if they would have
 * one.
 */
function whyNoQuorumWithout(state: ClusterState, node: NodeId): string | undefined {
  const voters = state.listed.filter((m) => m.role === 'voter');
  const others = voters.filter((m) => m.node !== node);
  // Removing a learner or an unlisted node does not affect the quorum.
  if (others.length === voters.length) return undefined;
  const needed = Math.floor(others.length / 2) + 1;
  const serving = others.filter((m) => isServing(state, m.node)).length;
  if (serving >= needed) return undefined;
  return `without ${node}, quorum would require ${needed} of ${others.length} voting members, but ${serving} ${plural(serving, 'is', 'are')} serving requests`;
}

const restoreVotersRemedy = 'First restart or rebuild the other voting members that are down.';

/** @throws PRIMARY_MOVED if `node` is the primary, or GATE_HELD if the cluster has no quorum without it. */
function requireRemovable(state: ClusterState, node: NodeId): void {
  if (state.view.groups.some((g) => g.primaries.includes(node))) {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `cannot remove ${node} from the cluster because it is the primary`,
      'Switch over to another node, then retry.',
    );
  }
  const reason = whyNoQuorumWithout(state, node);
  if (reason === undefined) return;
  const voters = state.listed.filter((m) => m.role === 'voter');
  const others = voters.filter((m) => m.node !== node);
  const isUp = (member: Member): boolean =>
    nodesOf(state.view).some(({ id, reachable }) => id === member.node && valueOf(reachable) === true);
  const quorum = Math.floor(voters.length / 2) + 1;
  // The removal is rejected either way. The second message covers the case in which `node` alone is down and
  // the other voters are too few for a quorum, so restarting them would not help.
  if (others.length >= quorum || !others.every(isUp) || isServing(state, node))
    throw new RollgateError('GATE_HELD', reason, restoreVotersRemedy);
  throw new RollgateError(
    'GATE_HELD',
    `voting member ${node} is not serving requests, so the cluster has no quorum (${quorum} of ${voters.length} voting members required) and can neither accept writes nor remove ${node}`,
    `Start ${node} and wait for it to catch up, or force its removal with the quorum recovery procedure in your database's documentation. Then retry.`,
  );
}

/** The maximum number of previous data directories that one run keeps for a node whose join is restarted. */
const maxKeptDirectories = 20;

/**
 * Moves a node's data aside under an unused name. Returns the new path, even if an earlier attempt moved the
 * data, or undefined if there was no data.
 */
async function moveDataAside(
  { host, launch, startBlocker }: Dependencies,
  cluster: ClusterSpec,
  spec: NodeSpec,
  suffix: string,
  ctx: EffectContext,
): Promise<string | undefined> {
  const nodeHost = host(spec);
  // Hosts with a service manager move the directory's contents, so there an empty directory may indicate an
  // interrupted move that must be finished.
  if (!nodeHost.lifecycle.usesServiceConfig && (await nodeHost.data.inspect(ctx))?.empty === true)
    return undefined;
  for (let n = 1; ; n++) {
    try {
      const name = n === 1 ? suffix : `${n}.${suffix}`;
      const keptPath = await nodeHost.data.moveAside(name, launch(cluster, spec.id), ctx, startBlocker);
      // `moveAside` returns a path even if there was nothing to move, so check that the path exists.
      const exists = {
        artifact: '/bin',
        executable: 'sh',
        args: ['-uc', '[ -e "$0" ]', keptPath],
        timeoutMs: 10_000,
      };
      return (await nodeHost.exec.run(exists, ctx)).code === 0 ? keptPath : undefined;
    } catch (error) {
      // An earlier join in this run already left data under this name, so try the next number.
      const isTaken = error instanceof RollgateError && error.code === 'HOST_PATH_REFUSED';
      if (!isTaken || n === maxKeptDirectories) throw error;
    }
  }
}

async function inspect(
  deps: Dependencies,
  cluster: ClusterSpec,
  request: GrowthRequest,
  ctx: EffectContext,
): Promise<GrowthPreflight> {
  const preflight: GrowthPreflight = {
    joinsAs: 'learner',
    // No original state is needed for a rollback (`before`), and growth resolves no existing blockers
    // (`cures`).
    before: {},
    cures: [],
    obstacles: clusterSizeObstacles(cluster),
    notes: planNotes(cluster, request),
    effects: {
      fill: ['adds the node to the cluster as a learner (non-voting member)'],
      admit: ['promotes the learner to a voting member'],
    },
  };
  let state: ClusterState;
  try {
    const nodes = cluster.nodes.filter(({ id }) => !request.add.includes(id) || request.begun.includes(id));
    state = await readState(deps, { ...cluster, nodes }, ctx);
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (!(error instanceof RollgateError)) throw error;
    const obstacle: Obstacle = { code: 'MEMBERS_UNKNOWN', message: error.message, remedy: error.remedy };
    return { ...preflight, obstacles: [...preflight.obstacles, obstacle] };
  }
  const specific = await deps.inspect?.(cluster, request, state, ctx);
  return {
    ...preflight,
    ...specific,
    obstacles: [
      ...preflight.obstacles,
      ...memberListObstacles(request, state),
      ...(specific?.obstacles ?? []),
    ],
    notes: [...preflight.notes, ...(specific?.notes ?? [])],
  };
}

function clusterSizeObstacles({ nodes }: ClusterSpec): Obstacle[] {
  if (nodes.length >= minVoters) return [];
  return [
    {
      code: 'TOO_FEW_MEMBERS',
      message: `the cluster would have only ${nodes.length} voting ${plural(nodes.length, 'member')}, so restarting any member would block writes`,
      remedy: `Declare at least ${minVoters} nodes in the cluster file, and add the new nodes in a single run.`,
    },
  ];
}

function planNotes({ nodes }: ClusterSpec, { members, maxRate, synchronous }: GrowthRequest): string[] {
  const notes: string[] = [];
  if (members.length < minVoters)
    notes.push(
      'the cluster temporarily has two voting members during this run. If either fails during that time, writes are blocked until it recovers',
    );
  if (nodes.length > minVoters && nodes.length % 2 === 0)
    notes.push(
      `a cluster with ${nodes.length} voting members tolerates no more failures than one with ${nodes.length - 1}`,
    );
  if (maxRate !== undefined)
    notes.push('maxRate has no effect, because the cluster itself transfers the data to new members');
  if (synchronous === false)
    notes.push(
      'the "synchronous" setting has no effect, because every write waits for a majority of the voting members',
    );
  return notes;
}

function memberListObstacles({ members, rebuild }: GrowthRequest, state: ClusterState): Obstacle[] {
  const obstacles: Obstacle[] = [];
  for (const { id, node, role } of state.listed) {
    if (node === undefined) {
      obstacles.push({
        code: 'FOREIGN_MEMBER',
        message: `the member list contains a ${role} (${id}) that is neither an existing node in the cluster file nor a node to be rebuilt`,
        remedy:
          'Declare the member in the cluster file, or remove it from the cluster. If the member is a node that you are trying to add, rebuild it instead with rollgate grow FILE --rebuild NODE.',
      });
    } else if (rebuild.indexOf(node) > 0) {
      // Gates and activities ignore a node that awaits its rebuild, although it still counts toward the
      // quorum size.
      obstacles.push({
        code: 'SECOND_REBUILD',
        node,
        message: `cannot rebuild ${rebuild[0] ?? ''} and ${node} in the same run while ${node} is still in the member list`,
        remedy:
          'Rebuild one member per run. If several members have failed, choose one to rebuild first. Stop the other failed members and remove them from the member list.',
      });
    } else if (role === 'learner' && members.includes(node)) {
      obstacles.push({
        code: 'LEARNER_LEFT_OVER',
        node,
        message: `${node} is still a learner, and only one node can join at a time`,
        remedy: `Promote ${node} to a voting member, or rebuild it before any other node with rollgate grow FILE --rebuild ${node}.`,
      });
    }
  }
  const [first] = rebuild;
  const message = first === undefined ? undefined : whyNoQuorumWithout(state, first);
  return message === undefined
    ? obstacles
    : [...obstacles, { code: 'NO_QUORUM', message, remedy: restoreVotersRemedy }];
}
