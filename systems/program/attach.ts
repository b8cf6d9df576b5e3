import type { DataSystem, GroupView, NodeId, NodeView } from '../../core/index.js';
import { nodeSpec, valueOf } from '../../core/index.js';
import type { AdapterDependencies } from './adapter.js';
import { askForChange } from './ask-for-change.js';
import type { Describe } from './describe.js';
import type { Look } from './observe.js';

/** The adapter tells the node, and need not wait for its copy: gates do that, ms. */
const attachMs = 30_000;

export const createAttach =
  (deps: AdapterDependencies, describe: Describe, look: Look): NonNullable<DataSystem['attach']> =>
  async (cluster, group, started, ctx) => {
    if (!(await describe(cluster, ctx)).verbs.includes('attach')) return [];
    const [seen] = (await look(cluster, ctx, group)).groups;
    const found = seen && strays(seen, started);
    if (!found) return [];
    const to = { to: found.primary, at: nodeSpec(cluster, found.primary).address };
    const asked = await Promise.allSettled(
      found.nodes.map((node) => askForChange({ ...deps, cluster, ctx }, node, 'attach', to, attachMs)),
    );
    for (const one of asked) if (one.status === 'rejected') throw one.reason;
    return found.nodes.map((node) => ({
      node,
      text: `was configured to replicate from ${found.primary}${takesWrites(seen, node) ? ` after starting as a second primary; any writes that ${node} accepted in that role are lost` : ''}`,
    }));
  };

const takesWrites = ({ primaries, nodes }: GroupView, id: NodeId): boolean =>
  primaries.includes(id) && nodes.some((n) => n.id === id && valueOf(n.serving) === true);

export const createKeepUpstream =
  (deps: AdapterDependencies, describe: Describe, look: Look): NonNullable<DataSystem['keepUpstream']> =>
  async (cluster, node, ctx) => {
    if (!(await describe(cluster, ctx)).verbs.includes('attach')) return;
    const [seen] = (await look(cluster, ctx, nodeSpec(cluster, node).group)).groups;
    const follows = seen?.nodes.find((n) => n.id === node)?.upstream;
    const to = follows && valueOf(follows);
    if (to === undefined || seen?.primaries.join() !== to) return;
    const upstream = { to, at: nodeSpec(cluster, to).address };
    await askForChange({ ...deps, cluster, ctx }, node, 'attach', upstream, attachMs);
  };

/**
 * The nodes that answer and follow another one than the primary, or none. A node that is attached loses what it alone has: so one
 * that says it is a primary is among them only where it was just started, and nobody is while some node has seen a later epoch.
 */
export function strays(
  { primaries, nodes }: GroupView,
  started: readonly NodeId[],
): { primary: NodeId; nodes: NodeId[] } | undefined {
  const leading = primaries.filter((id) => !started.includes(id));
  // A node that was started may have been elected since, and is alone then.
  const [primary, ...others] = leading.length > 0 ? leading : primaries;
  const epochOf = (n: NodeView | undefined): number | undefined => n && valueOf(n.epoch);
  const epoch = epochOf(nodes.find((n) => n.id === primary));
  if (primary === undefined || others.length > 0 || epoch === undefined) return undefined;
  if (nodes.some((n) => (epochOf(n) ?? 0) > epoch)) return undefined;
  // It may only have come back alone, and older than a primary that does not answer.
  if (leading.length === 0 && !nodes.some((n) => valueOf(n.upstream) === primary)) return undefined;
  const isStray = (n: NodeView): boolean =>
    n.id !== primary &&
    valueOf(n.reachable) === true &&
    valueOf(n.upstream) !== primary &&
    (valueOf(n.role) !== 'primary' || started.includes(n.id));
  return { primary, nodes: nodes.filter(isStray).map((n) => n.id) };
}
