import { plural } from '../core/format.js';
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
} from '../core/index.js';
import type { GrowthFacet, GrowthProspect, WantedGrowth } from '../core/ports/growth.js';

interface Dependencies extends Pick<DataSystem, 'observe' | 'launch'> {
  readonly host: HostLookup;
  /** What a system does besides in an effect, it does in these calls. */
  readonly membership: MembershipFacet;
  /** What the system tries besides; asked when the list is known. `view` is of the members and of those that are made anew. */
  readonly inspect?: (
    cluster: ClusterSpec,
    wanted: WantedGrowth,
    seen: Seen,
    ctx: EffectContext,
  ) => Promise<Partial<Pick<GrowthProspect, 'obstacles' | 'notes' | 'cures' | 'effects'>>>;
  /** A file that keeps the node's service from starting. It stays when the data goes, unless the node leaves for good. */
  readonly bar?: string;
}

interface Seen {
  readonly listed: readonly Member[];
  readonly view: ClusterView;
}

/** With fewer, each is needed for a write, and none could be restarted. */
const fewestVoters = 3;
const pollMs = 100;

/**
 * Growth of a system that has a list of members and sends its data to a new one by itself. A node joins as a learner. One that is made
 * anew leaves the list first: a member that came back without its data would have forgotten what it has confirmed.
 */
export function growthByMembership(deps: Dependencies): GrowthFacet {
  const { membership, host, launch, bar } = deps;
  return {
    inspect: (cluster, wanted, ctx) => inspect(deps, cluster, wanted, ctx),
    async retire(cluster, { node }, { suffix, forGood, stopMs }, ctx) {
      requireSpare(await look(deps, cluster, ctx), node);
      const spec = nodeSpec(cluster, node);
      const limits = { timeoutMs: stopMs, pollMs };
      await membership.removeMember(cluster, node, limits, ctx);
      await host(spec).lifecycle.stop(launch(cluster, node), limits, ctx);
      const kept = await setAside(deps, cluster, spec, suffix, ctx);
      if (forGood && bar !== undefined && (await host(spec).data.inspect(ctx)))
        await host(spec).files.remove(bar, ctx);
      return kept === undefined ? {} : { kept };
    },
    async fill(cluster, { node }, ctx) {
      const spec = nodeSpec(cluster, node);
      await host(spec).data.create(ctx);
      await membership.addLearner(cluster, node, ctx);
    },
    start: (cluster, { node }, ctx) => membership.startMember(cluster, node, ctx),
    admit: (cluster, { node }, ctx) => membership.promoteLearner(cluster, node, ctx),
  };
}

const look = async (deps: Dependencies, cluster: ClusterSpec, ctx: EffectContext): Promise<Seen> => ({
  listed: await deps.membership.members(cluster, ctx),
  view: await deps.observe(cluster, ctx),
});

function serves({ view }: Seen, node: NodeId | undefined): boolean {
  const found = node === undefined ? undefined : findNode(view, node);
  return found !== undefined && valueOf(found.serving) === true;
}

/** Why the voters that are left could not write; `undefined`: they could. */
function whyNeeded(seen: Seen, node: NodeId): string | undefined {
  const voters = seen.listed.filter((m) => m.role === 'voter');
  const others = voters.filter((m) => m.node !== node);
  if (others.length === voters.length) return undefined;
  const needed = Math.floor(others.length / 2) + 1;
  const serving = others.filter((m) => serves(seen, m.node)).length;
  if (serving >= needed) return undefined;
  return `without ${node}, quorum would require ${needed} of ${others.length} voting members, but ${serving} ${plural(serving, 'is', 'are')} serving requests`;
}

const bringBack = 'First restart or rebuild the other voting members that are down.';

/** @throws PRIMARY_MOVED, GATE_HELD */
function requireSpare(seen: Seen, node: NodeId): void {
  if (seen.view.groups.some((g) => g.primaries.includes(node))) {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `cannot remove ${node} from the cluster because it is the primary`,
      'Switch over to another node, then retry.',
    );
  }
  const why = whyNeeded(seen, node);
  if (why === undefined) return;
  const voters = seen.listed.filter((m) => m.role === 'voter');
  const others = voters.filter((m) => m.node !== node);
  const isUp = (member: Member): boolean =>
    nodesOf(seen.view).some(({ id, reachable }) => id === member.node && valueOf(reachable) === true);
  const quorum = Math.floor(voters.length / 2) + 1;
  if (others.length >= quorum || !others.every(isUp) || serves(seen, node))
    throw new RollgateError('GATE_HELD', why, bringBack);
  throw new RollgateError(
    'GATE_HELD',
    `voting member ${node} is not serving requests, so the cluster has no quorum (${quorum} of ${voters.length} voting members required) and can neither accept writes nor remove ${node}`,
    `Start ${node} and wait for it to catch up, or force its removal with the quorum recovery procedure in your database's documentation. Then retry.`,
  );
}

/** How often one run may set the data of a node aside, as it begins with it anew. */
const mostKept = 20;

/** @returns where the data is, also when an earlier attempt has moved it; `undefined`: there was none */
async function setAside(
  { host, launch, bar }: Dependencies,
  cluster: ClusterSpec,
  spec: NodeSpec,
  suffix: string,
  ctx: EffectContext,
): Promise<string | undefined> {
  const at = host(spec);
  // Where contents are moved, an empty directory may be the last but one step of that.
  if (!at.lifecycle.usesServiceConfig && (await at.data.inspect(ctx))?.empty === true) return undefined;
  for (let n = 1; ; n++) {
    try {
      const to = await at.data.moveAside(
        n === 1 ? suffix : `${n}.${suffix}`,
        launch(cluster, spec.id),
        ctx,
        bar,
      );
      const exists = {
        artifact: '/bin',
        executable: 'sh',
        args: ['-c', '[ -e "$0" ]', to],
        timeoutMs: 10_000,
      };
      return (await at.exec.run(exists, ctx)).code === 0 ? to : undefined;
    } catch (error) {
      const isTaken = error instanceof RollgateError && error.code === 'HOST_PATH_REFUSED';
      if (!isTaken || n === mostKept) throw error;
    }
  }
}

async function inspect(
  deps: Dependencies,
  cluster: ClusterSpec,
  wanted: WantedGrowth,
  ctx: EffectContext,
): Promise<GrowthProspect> {
  const prospect: GrowthProspect = {
    joinsAs: 'learner',
    before: {},
    cures: [],
    obstacles: tooFew(cluster),
    notes: notesOf(cluster, wanted),
    effects: {
      fill: ['adds the node to the cluster as a learner (non-voting member)'],
      admit: ['promotes the learner to a voting member'],
    },
  };
  let seen: Seen;
  try {
    const nodes = cluster.nodes.filter(({ id }) => !wanted.add.includes(id) || wanted.begun.includes(id));
    seen = await look(deps, { ...cluster, nodes }, ctx);
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (!(error instanceof RollgateError)) throw error;
    const { message, remedy } = error;
    return { ...prospect, obstacles: [...prospect.obstacles, { code: 'MEMBERS_UNKNOWN', message, remedy }] };
  }
  const own = await deps.inspect?.(cluster, wanted, seen, ctx);
  return {
    ...prospect,
    ...own,
    obstacles: [...prospect.obstacles, ...listObstacles(wanted, seen), ...(own?.obstacles ?? [])],
    notes: [...prospect.notes, ...(own?.notes ?? [])],
  };
}

function tooFew({ nodes }: ClusterSpec): Obstacle[] {
  if (nodes.length >= fewestVoters) return [];
  return [
    {
      code: 'TOO_FEW_MEMBERS',
      message: `the cluster would have only ${nodes.length} voting ${plural(nodes.length, 'member')}, so restarting any member would block writes`,
      remedy: `Declare at least ${fewestVoters} nodes in the cluster file, and add the new nodes in a single run.`,
    },
  ];
}

function notesOf({ nodes }: ClusterSpec, { members, maxRate, synchronous }: WantedGrowth): string[] {
  const notes: string[] = [];
  if (members.length < fewestVoters)
    notes.push(
      'the cluster temporarily has two voting members during this run. If either fails during that time, writes are blocked until it recovers',
    );
  if (nodes.length > fewestVoters && nodes.length % 2 === 0)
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

function listObstacles({ members, rebuild }: WantedGrowth, seen: Seen): Obstacle[] {
  const found: Obstacle[] = [];
  for (const { id, node, role } of seen.listed) {
    if (node === undefined) {
      found.push({
        code: 'FOREIGN_MEMBER',
        message: `the member list contains a ${role} (${id}) that is neither an existing node in the cluster file nor a node to be rebuilt`,
        remedy:
          'Declare the member in the cluster file, or remove it from the cluster. If the member is a node that you are trying to add, rebuild it instead with rollgate grow FILE --rebuild NODE.',
      });
    } else if (rebuild.indexOf(node) > 0) {
      // Gates and effects would not see it, and it counts for the quorum.
      found.push({
        code: 'SECOND_REBUILD',
        node,
        message: `cannot rebuild ${rebuild[0] ?? ''} and ${node} in the same run while ${node} is still in the member list`,
        remedy:
          'Rebuild one member per run. If several members have failed, choose one to rebuild first. Stop the other failed members and remove them from the member list.',
      });
    } else if (role === 'learner' && members.includes(node)) {
      found.push({
        code: 'LEARNER_LEFT_OVER',
        node,
        message: `${node} is still a learner, and only one node can join at a time`,
        remedy: `Promote ${node} to a voting member, or rebuild it before any other node with rollgate grow FILE --rebuild ${node}.`,
      });
    }
  }
  const [first] = rebuild;
  const message = first === undefined ? undefined : whyNeeded(seen, first);
  return message === undefined ? found : [...found, { code: 'NO_QUORUM', message, remedy: bringBack }];
}
