import { counted } from '../core/format.js';
import { whyNotReplicatingFrom, whyUnhealthy } from '../core/gates/facts.js';
import type { NodeView, Observed } from '../core/index.js';
import { findNode, nodesOf, nodeSpec, otherServer, valueOf, wrongGroup } from '../core/index.js';
import { obstacleRefusals } from '../core/plan/refusals.js';
import { type Check, fails, holds, notTried } from './check.js';

const notForged = 'Make "observe" return values read directly from the node, not cached or generated values.';

export const answersFit: Check = {
  name: 'answers',
  claim: 'every node responds in time and reports the required fields',
  async run({ look, patience }) {
    const { view, ms } = await look();
    const misplaced = view.obstacles.find((o) => o.code === wrongGroup);
    if (misplaced) return fails(misplaced.message, misplaced.remedy);
    const missing = nodesOf(view).flatMap((node) =>
      Object.entries(neededOf(node)).flatMap(([fact, { kind, ...of }]) =>
        kind === 'unknown' && 'reason' in of
          ? [`could not determine "${fact}" for ${node.id}: ${of.reason}`]
          : [],
      ),
    );
    // A node that is silent is silent about everything for the same reason.
    const [first] = missing;
    if (first !== undefined) {
      const more =
        missing.length === 1
          ? ''
          : ` (${counted(missing.length - 1, 'more value is', 'more values are')} unknown)`;
      return fails(
        `${first}${more}`,
        `Check that the node is running, that the adapter's settings and secrets are correct, and that "observe" returns all required fields.`,
      );
    }
    if (ms > patience.look)
      return fails(
        `observing the cluster took ${ms} ms`,
        `Make "observe" finish within ${patience.look} ms.`,
      );
    return holds(`${nodesOf(view).map(inShort).join(', ')} (observed in ${ms} ms)`);
  },
};

const neededOf = ({ reachable, role, version, serving, inSync, lag, epoch, identity }: NodeView) =>
  ({ reachable, role, version, serving, inSync, lag, epoch, identity }) satisfies Record<
    string,
    Observed<unknown>
  >;

const inShort = ({ id, role, version }: NodeView): string =>
  `${id} ${valueOf(role) ?? ''} ${valueOf(version) ?? ''}`;

export const steady: Check = {
  name: 'steady',
  claim: 'two consecutive observations are consistent',
  async run({ look }) {
    const [{ view: first }, { view: second }] = [await look(), await look()];
    const changed = nodesOf(first).flatMap((node) => {
      const again = findNode(second, node.id);
      return (['identity', 'version', 'role', 'epoch', 'startedAt'] as const).flatMap((fact) => {
        const [was, is] = [
          valueOf<string | number>(node[fact]),
          again && valueOf<string | number>(again[fact]),
        ];
        return was === is
          ? []
          : [
              `"${fact}" of ${node.id} changed from ${was ?? 'unknown'} to ${is ?? 'unknown'} between two consecutive observations`,
            ];
      });
    });
    return changed.length === 0
      ? holds('the cluster ID, version, role and epoch of every node were unchanged')
      : fails(changed.join('; '), notForged);
  },
};

export const oneCluster: Check = {
  name: 'one-cluster',
  claim: 'the nodes in each group report the same cluster ID and the same primary',
  async run({ look }) {
    const { view } = await look();
    const leads: string[] = [];
    for (const { id, primaries, nodes, epoch } of view.groups) {
      const identities = new Set(nodes.map((n) => valueOf(n.identity)));
      if (identities.size !== 1) {
        const said = nodes.map((n) => `${n.id} ${valueOf(n.identity) ?? 'unknown'}`);
        return fails(
          `the nodes report ${identities.size} different cluster IDs: ${said.join(', ')}`,
          'Set "cluster" to an ID that was generated when the cluster was created and is the same on all nodes in a group.',
        );
      }
      const [primary, ...others] = primaries;
      if (primary === undefined || others.length > 0) {
        const seen =
          primaries.length === 0 ? 'no primary' : `more than one primary (${primaries.join(', ')})`;
        return fails(
          `group ${id} has ${seen}`,
          'Make "observe" report the primary role only for the node that accepts writes.',
        );
      }
      const against = nodes
        .flatMap(
          (n) => whyUnhealthy(n) ?? (n.id === primary ? [] : (whyNotReplicatingFrom(n, primary) ?? [])),
        )
        .map((o) => o.observed);
      if (epoch.kind === 'unknown') against.push(`the epoch (leadership term) is unknown: ${epoch.reason}`);
      if (against.length > 0)
        return fails(
          against.join('; '),
          'Check that all nodes are healthy, and make "observe" report "serving", "follows" and "epoch". A switchover requires these fields.',
        );
      const named = view.groups.length > 1 ? `${id}: ` : '';
      leads.push(
        `${named}cluster ${[...identities].join()}, primary ${primary}, epoch ${valueOf(epoch) ?? ''}`,
      );
    }
    return holds(leads.join('; '));
  },
};

export const sameProcess: Check = {
  name: 'same-process',
  claim: "the process at each node's address is the process that rollgate would stop",
  async run({ look, cluster, host, system, ctx, accept = [] }) {
    const { view } = await look();
    const found = view.obstacles.filter((o) => [otherServer, 'PROCESS_UNPROVEN'].includes(o.code));
    const [wrong] = obstacleRefusals(found, accept);
    if (wrong) return fails(wrong.message, wrong.remedy);
    const pids: string[] = [];
    for (const { id } of cluster.nodes) {
      const spec = nodeSpec(cluster, id);
      const status = await host(spec).lifecycle.status(system.launch(cluster, id), ctx);
      if (status.kind !== 'running') {
        const seen = status.kind === 'unknown' ? status.reason : 'the service is stopped';
        return fails(
          `${id} responds, but its process was not found on the configured host: ${seen}`,
          `Correct the host settings of ${id} in the cluster file.`,
        );
      }
      pids.push(`${id} ${status.pid}`);
    }
    return found[0] ? notTried(`risk acknowledged: ${found[0].message}`) : holds(pids.join(', '));
  },
};
