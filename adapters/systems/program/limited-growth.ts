import {
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type NodeId,
  nodeSpec,
  type Obstacle,
} from '../../../core/index.js';
import type { GrowthFacet, GrowthPreflight, GrowthRequest, Joining } from '../../../core/ports/growth.js';
import type { AdapterDependencies } from './adapter.js';
import { type Describe, type Description, lacks } from './describe.js';
import { awaitResponse, ensureRunning, type GroupContext, restartMembers } from './member-restarts.js';
import { addAndFill, restoreQuorum, vacateLeadership } from './voter-join.js';

type Dependencies = AdapterDependencies & Pick<DataSystem, 'observe'> & { readonly describe: Describe };

const defaultLimits = { stopMs: 60_000, startMs: 60_000 };

/**
 * Adapts the growth of one group to what the adapter declares under `lacks`.
 * @param rejectStray Stops a started node and throws if it has bootstrapped a cluster of its own.
 */
export function withAlternatives(
  deps: Dependencies,
  growth: GrowthFacet,
  rejectStray: GrowthFacet['start'],
): Required<GrowthFacet> {
  const open = async (cluster: ClusterSpec, { limits = defaultLimits }: Joining, ctx: EffectContext) => {
    const description = await deps.describe(cluster, ctx);
    return {
      description,
      group: { ...deps, ...limits, cluster, ctx },
      hasLearners: !lacks(description, 'learners'),
      needsRestarts: lacks(description, 'live-membership'),
    };
  };
  return {
    ...growth,
    inspect: async (cluster, request, ctx) =>
      withCosts(await growth.inspect(cluster, request, ctx), await deps.describe(cluster, ctx), request),
    async fill(cluster, joining, ctx) {
      if ((await open(cluster, joining, ctx)).hasLearners) await growth.fill(cluster, joining, ctx);
      else await deps.host(nodeSpec(cluster, joining.node)).data.create(ctx);
    },
    async start(cluster, joining, ctx) {
      const { group, hasLearners, needsRestarts } = await open(cluster, joining, ctx);
      if (hasLearners && !needsRestarts) return growth.start(cluster, joining, ctx);
      await ensureRunning(group, joining.node);
      if (!hasLearners) await awaitResponse(group, joining.node);
      await rejectStray(cluster, joining, ctx);
    },
    async enroll(cluster, joining, ctx) {
      const { group, description, hasLearners } = await open(cluster, joining, ctx);
      if (!hasLearners) await addAndFill(group, description, joining.node);
    },
    async restartMembers(cluster, joining, change, ctx) {
      const nodes = cluster.nodes.filter(({ id }) => change === 'added' || id !== joining.node);
      const { group, needsRestarts } = await open({ ...cluster, nodes }, joining, ctx);
      if (needsRestarts) await restartMembers(group, joining.node);
    },
    async admit(cluster, joining, ctx) {
      const { group, hasLearners, needsRestarts } = await open(cluster, joining, ctx);
      if (!hasLearners) return;
      if (needsRestarts) for (const { id } of cluster.nodes) await ensureRunning(group, id);
      await growth.admit(cluster, joining, ctx);
      if (needsRestarts) await restartMembers(group, joining.node);
    },
    async prepareRemoval(cluster, joining, ctx) {
      const { group, description, needsRestarts } = await open(cluster, joining, ctx);
      if (!isLimited(description)) return;
      if (needsRestarts) await startOtherMembers(group, joining.node);
      // In this mode, the node could be stopped but not started again.
      if ((await deps.host(nodeSpec(cluster, joining.node)).data.readMode(ctx))?.mode === 'preparing') return;
      await restoreQuorum(group, description, joining.node);
      await vacateLeadership(group, description, joining.node);
    },
    async retire(cluster, joining, options, ctx) {
      const { group, needsRestarts } = await open(cluster, joining, ctx);
      if (needsRestarts) await startOtherMembers(group, joining.node);
      return growth.retire(cluster, joining, options, ctx);
    },
  };
}

const isLimited = (description: Description): boolean =>
  (['learners', 'live-membership', 'leadership-transfer'] as const).some((feature) =>
    lacks(description, feature),
  );

/** A worker may have crashed between the stop and the start of a member. */
async function startOtherMembers(group: GroupContext, joiner: NodeId): Promise<void> {
  for (const { id } of group.cluster.nodes.filter((n) => n.id !== joiner)) {
    await ensureRunning(group, id);
    await awaitResponse(group, id);
  }
}

function withCosts(
  preflight: GrowthPreflight,
  description: Description,
  { members, add, rebuild }: GrowthRequest,
): GrowthPreflight {
  const [noLearners, needsRestarts] = [lacks(description, 'learners'), lacks(description, 'live-membership')];
  if (!isLimited(description)) return preflight;
  const { system, verbs } = description;
  const [first] = [...rebuild, ...add];
  const votesEarly: Obstacle = {
    code: 'NO_LEARNERS',
    message: `${system} has no learners, so each new node counts toward the quorum before it has data; ${members.length === 1 ? `writes stop from the moment that ${first ?? ''} is added until it is filled, and a rollback must finish filling it first` : 'until it is filled, the cluster is in the same state as with one member down, and another failure can stop writes'}`,
    remedy: 'Choose a time at which writes can stop for as long as a copy of the data takes.',
    acceptAs: 'quorum-loss-while-joining',
  };
  const restarts: Obstacle = {
    code: 'MEMBERS_RESTART',
    message: `${system} applies a membership change only after a restart, so every member, including the leader, restarts after each change; writes can stop during each restart and the following election`,
    remedy: 'Choose a time at which clients tolerate these restarts.',
    acceptAs: 'membership-restarts',
  };
  const risks = [...(noLearners ? [votesEarly] : []), ...(needsRestarts ? [restarts] : [])];
  const restart = needsRestarts ? ['restarts every member, one at a time and without draining it'] : [];
  const fill = verbs.includes('fill')
    ? ['copies the data to the node with the adapter\'s "fill" operation']
    : [];
  const { effects } = preflight;
  return {
    ...preflight,
    removesPrimary: true,
    obstacles: [...preflight.obstacles, ...(first === undefined ? [] : risks)],
    ...(needsRestarts && { effects: { ...effects, enroll: restart, admit: [...effects.admit, ...restart] } }),
    ...(noLearners && {
      joinsAs: 'voter',
      effects: {
        fill: [],
        enroll: ['adds the empty node as a voting member', ...fill, ...restart],
        admit: [],
      },
    }),
  };
}
