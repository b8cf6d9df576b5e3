import type { Code } from '../../../core/codes.js';
import { hasReached, isPartiallyJoined } from '../../../core/kinds/cluster-growth/checkpoints.js';
import type { JoinersView } from '../../../core/kinds/cluster-growth/classify-nodes.js';
import type { GrowthStart } from '../../../core/kinds/cluster-growth/start.js';
import { seedCheckpoints, seedProgressOf } from '../../../core/kinds/cluster-growth/seed.js';
import { series } from '../../../core/plan/version-path.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { GrowthRunSpec } from '../../../core/kinds/cluster-growth/types.js';
import { nodeSpec } from '../../../core/spec.js';
import {
  type ClusterView,
  known,
  type NodeId,
  type NodeView,
  type Obstacle,
  valueOf,
} from '../../../core/view.js';
import type { ActivityDependencies } from '../../effect.js';
import { observed } from '../../observed.js';
import { readCapabilities } from '../../plan-facts.js';

/** Determines whether a growth must first convert a standalone server or finish the join of a voter. */
export async function inspectStart(
  deps: ActivityDependencies,
  { cluster, growth }: GrowthRunSpec,
  { modes, members }: Pick<JoinersView, 'modes'> & { readonly members: readonly NodeId[] },
  ctx: EffectContext,
): Promise<GrowthStart> {
  const system = deps.system(cluster);
  const offered = await system.offers?.(cluster, ctx);
  const [resumes] =
    Object.entries((offered?.noLearners ?? offered?.restartsAfterMembershipChange) ? modes : {}).find(
      ([, mode]) => isPartiallyJoined(valueOf(mode)) && hasReached(valueOf(mode), 'adding'),
    ) ?? [];
  const node = cluster.nodes.find(({ id }) => id === growth.seed);
  if (!node) return { resumes, obstacles: [] };
  const { id } = node;
  const mode = await observed(() => deps.host(node).data.readMode(ctx), ctx);
  const record = valueOf(mode);
  const seed = seedProgressOf(record);
  const blocked = (code: Code, message: string, remedy: string) => ({
    seed,
    obstacles: [{ code, node: id, message, remedy }],
  });
  if (!system.seeding)
    return blocked(
      'FORMATION_UNSUPPORTED',
      `${cluster.system} does not support converting a standalone server with "seed"`,
      `Keep ${id} running, and add the other nodes without \`--seed\`.`,
    );
  if (mode.kind === 'unknown')
    return blocked(
      'MODE_UNKNOWN',
      `could not read rollgate's state file on the host of ${id}: ${mode.reason}`,
      'Check that the worker can connect to the host and read the file.',
    );
  if (seed.mode === 'cluster') return { seed, resumes, obstacles: [] };
  if (record && !(record.checkpoint in seedCheckpoints))
    return blocked(
      'NOT_STANDALONE',
      `${id} is joining a cluster (checkpoint ${record.checkpoint})`,
      `Resume that operation: ${record.resumeHint}`,
    );
  const others = members.filter((member) => member !== id).join(' ');
  if (others !== '')
    return blocked(
      'NOT_STANDALONE',
      `the seed ${id} must be the only existing node, but the cluster file also lists ${others}`,
      `Pass \`--add ${others}\` for empty nodes, or remove them from the cluster file.`,
    );
  const obstacles: readonly Obstacle[] = record ? [] : await system.seeding.inspect(cluster, id, ctx);
  const status = await observed(() => deps.host(node).lifecycle.status(system.launch(cluster, id), ctx), ctx);
  return { seed, obstacles, isSeedStopped: valueOf(status)?.kind === 'stopped' };
}

/**
 * Completes the view of a cluster that has no leader yet. The plan assumes that the first member will lead and run
 * its installed version. The run's gates verify the actual state.
 */
export async function withExpectedLeader(
  deps: ActivityDependencies,
  { cluster }: GrowthRunSpec,
  view: ClusterView,
  ctx: EffectContext,
): Promise<ClusterView> {
  const { versionRules: rules } = await readCapabilities(deps.system(cluster), cluster, ctx);
  const groups = view.groups.map(async (group) => {
    const [first, ...others] = group.nodes;
    if (!first || group.nodes.some(({ id }) => group.primaries.includes(id))) return group;
    const { software } = deps.host(nodeSpec(cluster, first.id));
    const installed = valueOf(await observed(() => software.installedVersion(ctx), ctx));
    const version = valueOf(first.version) ?? installed ?? '';
    // Later pipeline stages are previewed with the oldest feature level that the version supports.
    const levels = rules.understands?.[series(version, rules)] ?? [];
    const level = levels[0] === undefined ? undefined : known(levels[0]);
    const leader: NodeView = {
      ...first,
      role: known('primary'),
      version: known(version),
      reachable: known(true),
      serving: known(true),
      identity: known(valueOf(first.identity) ?? ''),
      epoch: known(0),
      ...(level && { featureLevel: level, understands: known(levels) }),
    };
    const featureLevel = level && { active: level, downgrade: known(undefined) };
    return { ...group, primaries: [first.id], epoch: known(0), featureLevel, nodes: [leader, ...others] };
  });
  return { ...view, groups: await Promise.all(groups) };
}
