import { counted } from '../../core/format.js';
import { whyNotReplicatingFrom, whyUnhealthy } from '../../core/gates/checks.js';
import type { NodeView, Observed } from '../../core/index.js';
import { findNode, nodesOf, nodeSpec, otherServer, valueOf, wrongGroup } from '../../core/index.js';
import { obstacleRefusals } from '../../core/plan/refusals.js';
import { type Check, fails, passes, skipped } from './check.js';

const liveValuesRemedy =
  'Make "observe" return values read directly from the node, not cached or generated values.';

export const requiredFields: Check = {
  name: 'answers',
  claim: 'every node responds in time and reports the required fields',
  async run({ observe, timeouts }) {
    const { view, ms } = await observe();
    // A cluster file that assigns nodes to the wrong replication groups invalidates all other checks.
    const misplaced = view.obstacles.find((o) => o.code === wrongGroup);
    if (misplaced) return fails(misplaced.message, misplaced.remedy);
    const missing = nodesOf(view).flatMap((node) =>
      Object.entries(requiredValues(node)).flatMap(([fact, { kind, ...details }]) =>
        kind === 'unknown' && 'reason' in details
          ? [`could not determine "${fact}" for ${node.id}: ${details.reason}`]
          : [],
      ),
    );
    // Show only the first value, because all values of an unreachable node are unknown for the same reason.
    const [first] = missing;
    if (first !== undefined) {
      const suffix =
        missing.length === 1
          ? ''
          : ` (${counted(missing.length - 1, 'more value is', 'more values are')} unknown)`;
      return fails(
        `${first}${suffix}`,
        `Check that the node is running, that the adapter's settings and secrets are correct, and that "observe" returns all required fields. If the node has not joined the cluster yet, test with a copy of the cluster file that omits it.`,
      );
    }
    if (ms > timeouts.requestMs)
      return fails(
        `observing the cluster took ${ms} ms`,
        `Make "observe" finish within ${timeouts.requestMs} ms.`,
      );
    return passes(`${nodesOf(view).map(describeNode).join(', ')} (observed in ${ms} ms)`);
  },
};

const requiredValues = ({ reachable, role, version, serving, inSync, lag, epoch, identity }: NodeView) =>
  ({ reachable, role, version, serving, inSync, lag, epoch, identity }) satisfies Record<
    string,
    Observed<unknown>
  >;

const describeNode = ({ id, role, version }: NodeView): string =>
  `${id} ${valueOf(role) ?? ''} ${valueOf(version) ?? ''}`;

export const stableObservations: Check = {
  name: 'steady',
  claim: 'two consecutive observations are consistent',
  async run({ observe }) {
    const [{ view: first }, { view: second }] = [await observe(), await observe()];
    const changed = nodesOf(first).flatMap((node) => {
      const later = findNode(second, node.id);
      return (['identity', 'version', 'role', 'epoch', 'startedAt'] as const).flatMap((fact) => {
        const before = valueOf<string | number>(node[fact]);
        const after = later && valueOf<string | number>(later[fact]);
        return before === after
          ? []
          : [
              `"${fact}" of ${node.id} changed from ${before ?? 'unknown'} to ${after ?? 'unknown'} between two consecutive observations`,
            ];
      });
    });
    return changed.length === 0
      ? passes('the cluster ID, version, role and epoch of every node were unchanged')
      : fails(changed.join('; '), liveValuesRemedy);
  },
};

export const oneCluster: Check = {
  name: 'one-cluster',
  claim: 'the nodes in each group report the same cluster ID and the same primary',
  async run({ observe }) {
    const { view } = await observe();
    const summaries: string[] = [];
    for (const { id, primaries, nodes, epoch } of view.groups) {
      const identities = new Set(nodes.map((n) => valueOf(n.identity)));
      if (identities.size !== 1) {
        const reported = nodes.map((n) => `${n.id} ${valueOf(n.identity) ?? 'unknown'}`);
        return fails(
          `the nodes report ${identities.size} different cluster IDs: ${reported.join(', ')}`,
          'Set "cluster" to an ID that was generated when the cluster was created and is the same on all nodes in a group.',
        );
      }
      const [primary, ...others] = primaries;
      if (primary === undefined || others.length > 0) {
        const problem =
          primaries.length === 0 ? 'no primary' : `more than one primary (${primaries.join(', ')})`;
        return fails(
          `group ${id} has ${problem}`,
          'Make "observe" report the primary role only for the node that accepts writes.',
        );
      }
      const problems = nodes
        .flatMap(
          (n) => whyUnhealthy(n) ?? (n.id === primary ? [] : (whyNotReplicatingFrom(n, primary) ?? [])),
        )
        .map((o) => o.observed);
      if (epoch.kind === 'unknown') problems.push(`the epoch (leadership term) is unknown: ${epoch.reason}`);
      if (problems.length > 0)
        return fails(
          problems.join('; '),
          'Check that all nodes are healthy, and make "observe" report "serving", "follows" and "epoch". A switchover requires these fields.',
        );
      const prefix = view.groups.length > 1 ? `${id}: ` : '';
      summaries.push(
        `${prefix}cluster ${[...identities].join()}, primary ${primary}, epoch ${valueOf(epoch) ?? ''}`,
      );
    }
    return passes(summaries.join('; '));
  },
};

export const sameProcess: Check = {
  name: 'same-process',
  claim: "the process at each node's address is the process that rollgate would stop",
  async run({ observe, cluster, host, system, ctx, accept = [] }) {
    const { view } = await observe();
    // The observation compares the responding server with the one on the host. It reports `otherServer` for a
    // mismatch, and PROCESS_UNPROVEN if the adapter gives no process ID. An operator can acknowledge the
    // latter with `--accept`, in which case the check counts as skipped.
    const blockers = view.obstacles.filter((o) => [otherServer, 'PROCESS_UNPROVEN'].includes(o.code));
    const [refusal] = obstacleRefusals(blockers, accept);
    if (refusal) return fails(refusal.message, refusal.remedy);
    const pids: string[] = [];
    for (const { id } of cluster.nodes) {
      const spec = nodeSpec(cluster, id);
      const status = await host(spec).lifecycle.status(system.launch(cluster, id), ctx);
      if (status.kind !== 'running') {
        const problem = status.kind === 'unknown' ? status.reason : 'the service is stopped';
        return fails(
          `${id} responds, but its process was not found on the configured host: ${problem}`,
          `Correct the host settings of ${id} in the cluster file.`,
        );
      }
      pids.push(`${id} ${status.pid}`);
    }
    return blockers[0] ? skipped(`risk acknowledged: ${blockers[0].message}`) : passes(pids.join(', '));
  },
};
