import { counted, listed } from '../../core/format.js';
import { isSpecialReplica } from '../../core/gates/node-traits.js';
import { obstacleRefusals } from '../../core/plan/refusals.js';
import { candidateObstacles } from '../../core/safety/candidate.js';
import { differs, namesOf, type Reported } from '../../core/safety/facts.js';
import { startObstacles, unsavedObstacles } from '../../core/safety/restart.js';
import { declaredSpecialReplicas, markSpecialReplicas } from '../../core/special-replicas.js';
import { type Check, fails, passes, unsupported } from './check.js';

const notOffered = unsupported('the adapter reports no "facts"');

/** Applies the safety rules of a plan to the facts. A value that changes by itself would block a run after a restart. */
export const facts: Check = {
  name: 'facts',
  claim: 'the settings and users of each node are stable and allow a restart and a switchover',
  async run({ system: { safety }, cluster, ctx, observe, accept = [] }) {
    if (!safety) return notOffered;
    const read = async (id: string): Promise<Reported> => ({
      id,
      ...(await safety.readNode(cluster, id, ctx)),
    });
    const nodes = await Promise.all(cluster.nodes.map(({ id }) => read(id)));
    const { checks = [] } = (await safety.readHealth?.(cluster, ctx)) ?? {};
    for (const node of nodes) {
      const later = await read(node.id);
      const changed = namesOf([node, later], 'block', 'per-node').filter((name) =>
        differs(name, node, later),
      );
      if (changed.length > 0)
        return fails(
          `${listed(changed)} of ${node.id} changed between two consecutive calls`,
          'Make "facts" omit counters and timestamps, and print each value in a fixed order.',
        );
    }
    const { groups } = markSpecialReplicas((await observe()).view, declaredSpecialReplicas(cluster));
    const differences = groups.flatMap((group) => {
      const primary = nodes.find(({ id }) => group.primaries.includes(id));
      const candidates = nodes.filter(({ id }) =>
        group.nodes.some((n) => n.id === id && !isSpecialReplica(n)),
      );
      return primary ? candidateObstacles(primary, candidates, safety) : [];
    });
    const [refusal] = obstacleRefusals(
      [...startObstacles(nodes), ...unsavedObstacles(nodes, safety), ...differences],
      accept,
    );
    if (refusal) return fails(refusal.message, refusal.remedy);
    const { length } = namesOf(nodes, 'block', 'per-node', 'note');
    return length + checks.length === 0
      ? notOffered
      : passes(`${counted(length, 'fact')} and ${counted(checks.length, 'health statement')}`);
  },
};
