import {
  type DataSystem,
  type GroupView,
  type NodeChange,
  type NodeId,
  type NodeView,
  nodeSpec,
  valueOf,
} from '../../../core/index.js';
import type { AdapterDependencies } from './adapter.js';
import { requestChange } from './request-change.js';
import type { Describe } from './describe.js';
import type { Observe } from './observe.js';
import { awaitAll } from '../../util/await-all.js';

/*
 * Services such as Redis need the adapter's optional `attach` operation, because their nodes do not find the
 * primary automatically.
 */

/** The adapter only reconfigures the node. The run's health gates wait for the data to sync. */
const attachMs = 30_000;

/** Attaches the nodes of a group that do not replicate from its primary, and returns a note for each. */
export const createAttach =
  (deps: AdapterDependencies, describe: Describe, observe: Observe): NonNullable<DataSystem['attach']> =>
  async (cluster, group, started, ctx) => {
    if (!(await describe(cluster, ctx)).verbs.includes('attach')) return [];
    const [view] = (await observe(cluster, ctx, group)).groups;
    const detached = view && findDetached(view, started);
    if (!detached) return [];
    const to = { to: detached.primary, at: nodeSpec(cluster, detached.primary).address };
    await awaitAll(
      detached.nodes.map((node) => requestChange({ ...deps, cluster, ctx }, node, 'attach', to, attachMs)),
    );
    return describeAttached(view, detached);
  };

export const describeAttached = (
  view: GroupView,
  detached: { primary: NodeId; nodes: NodeId[] },
): NodeChange[] =>
  detached.nodes.map((node) => ({
    node,
    text: `was configured to replicate from ${detached.primary}${acceptsWrites(view, node) ? ` after starting as a second primary; any writes that ${node} accepted in that role are lost` : ''}`,
  }));

const acceptsWrites = ({ primaries, nodes }: GroupView, id: NodeId): boolean =>
  primaries.includes(id) && nodes.some((n) => n.id === id && valueOf(n.serving) === true);

/**
 * Repeats `attach` for a replica that already replicates from the primary, so that it can save the setting
 * for its next start.
 */
export const createKeepUpstream =
  (
    deps: AdapterDependencies,
    describe: Describe,
    observe: Observe,
  ): NonNullable<DataSystem['keepUpstream']> =>
  async (cluster, node, ctx) => {
    if (!(await describe(cluster, ctx)).verbs.includes('attach')) return;
    const [view] = (await observe(cluster, ctx, nodeSpec(cluster, node).group)).groups;
    const follows = view?.nodes.find((n) => n.id === node)?.upstream;
    const to = follows && valueOf(follows);
    if (to === undefined || view?.primaries.length !== 1 || view.primaries[0] !== to) return;
    const upstream = { to, at: nodeSpec(cluster, to).address };
    await requestChange({ ...deps, cluster, ctx }, node, 'attach', upstream, attachMs);
  };

/**
 * Returns the primary and the reachable nodes that do not replicate from it, or undefined if the primary is
 * in doubt, for example because another node has a later epoch. Attaching discards data that only that node
 * has. A node that claims to be a primary is therefore included only if rollgate has just `started` it.
 */
export function findDetached(
  { primaries, nodes }: GroupView,
  started: readonly NodeId[],
): { primary: NodeId; nodes: NodeId[] } | undefined {
  const established = primaries.filter((id) => !started.includes(id));
  // If a newly started node is the only primary, it may have been elected since its start.
  const [primary, ...others] = established.length > 0 ? established : primaries;
  const epochOf = (n: NodeView | undefined): number | undefined => n && valueOf(n.epoch);
  const epoch = epochOf(nodes.find((n) => n.id === primary));
  if (primary === undefined || others.length > 0 || epoch === undefined) return undefined;
  if (nodes.some((n) => (epochOf(n) ?? 0) > epoch)) return undefined;
  // Without a replica, that node may instead have restarted with stale data while the real primary is
  // unreachable.
  if (established.length === 0 && !nodes.some((n) => valueOf(n.upstream) === primary)) return undefined;
  const isDetached = (n: NodeView): boolean =>
    n.id !== primary &&
    valueOf(n.reachable) === true &&
    valueOf(n.upstream) !== primary &&
    (valueOf(n.role) !== 'primary' || started.includes(n.id));
  return { primary, nodes: nodes.filter(isDetached).map((n) => n.id) };
}
