import { follows, healthy } from '../../core/gates/facts.js';
import type { NodeView, Observed } from '../../core/index.js';
import { findNode, nodesOf, nodeSpec, otherServer, valueOf, wrongGroup } from '../../core/index.js';
import { obstacleRefusals } from '../../core/plan/refusals.js';
import { type Check, fails, holds, notTried } from './check.js';

const notForged = 'Let the adapter say what the node itself says now, and nothing that it remembers.';

export const answersFit: Check = {
  name: 'answers',
  claim: 'every node answers in time, and says what a run needs to know',
  async run({ look, patience }) {
    const { view, ms } = await look();
    const misplaced = view.obstacles.find((o) => o.code === wrongGroup);
    if (misplaced) return fails(misplaced.message, misplaced.remedy);
    const missing = nodesOf(view).flatMap((node) =>
      Object.entries(neededOf(node)).flatMap(([fact, { kind, ...of }]) =>
        kind === 'unknown' && 'reason' in of ? [`${node.id}: ${fact} is unknown: ${of.reason}`] : [],
      ),
    );
    // A node that is silent is silent about everything for the same reason.
    const [first] = missing;
    if (first !== undefined) {
      const more = missing.length === 1 ? '' : ` (and ${missing.length - 1} more facts)`;
      return fails(
        `${first}${more}`,
        'Mend what is said there: in the adapter, in its settings and secrets, or on the node.',
      );
    }
    if (ms > patience.look) return fails(`a look took ${ms} ms`, `Answer within ${patience.look} ms.`);
    return holds(`${nodesOf(view).map(inShort).join(', ')}; in ${ms} ms`);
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
  claim: 'two looks in a row agree on what has not changed',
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
          : [`${node.id}: ${fact} was ${was ?? 'unknown'}, and is ${is ?? 'unknown'} directly after`];
      });
    });
    return changed.length === 0
      ? holds('identity, version, role and epoch of every node')
      : fails(changed.join('; '), notForged);
  },
};

export const oneCluster: Check = {
  name: 'one-cluster',
  claim: 'the nodes of a group say that they are of one cluster, and follow its one primary',
  async run({ look }) {
    const { view } = await look();
    const leads: string[] = [];
    for (const { id, primaries, nodes, epoch } of view.groups) {
      const identities = new Set(nodes.map((n) => valueOf(n.identity)));
      if (identities.size !== 1) {
        const said = nodes.map((n) => `${n.id} ${valueOf(n.identity) ?? 'unknown'}`);
        return fails(
          `they name ${identities.size} clusters: ${said.join(', ')}`,
          'Let it be an ID that the cluster was given when it was made, the same on all nodes of a group.',
        );
      }
      const [primary, ...others] = primaries;
      if (primary === undefined || others.length > 0) {
        const seen = primaries.length === 0 ? 'no node' : primaries.join(' and ');
        return fails(`${seen} of ${id} is the primary`, 'Let exactly the node that takes writes say so.');
      }
      const against = nodes
        .flatMap((n) => healthy(n) ?? (n.id === primary ? [] : (follows(n, primary) ?? [])))
        .map((o) => o.observed);
      if (epoch.kind === 'unknown') against.push(`the epoch is unknown: ${epoch.reason}`);
      if (against.length > 0)
        return fails(against.join('; '), 'A run could not move the primary: let the adapter say it.');
      const named = view.groups.length > 1 ? `${id}: ` : '';
      leads.push(`${named}${[...identities].join()}, led by ${primary} in epoch ${valueOf(epoch) ?? ''}`);
    }
    return holds(leads.join('; '));
  },
};

export const sameProcess: Check = {
  name: 'same-process',
  claim: 'the process that answers is the one that the host would stop',
  async run({ look, cluster, host, system, ctx, accept = [] }) {
    const { view } = await look();
    const found = view.obstacles.filter((o) => [otherServer, 'PROCESS_UNPROVEN'].includes(o.code));
    const [wrong] = obstacleRefusals(found, accept);
    if (wrong) return fails(wrong.message, wrong.remedy);
    const pids: string[] = [];
    for (const { id } of cluster.nodes) {
      const spec = nodeSpec(cluster, id);
      const status = await host(spec).status(spec, system.launch(cluster, id), ctx);
      if (status.kind !== 'running') {
        const seen = status.kind === 'unknown' ? status.reason : 'it runs nothing';
        return fails(`${id} answers, and its host says: ${seen}`, `Correct the host of ${id}.`);
      }
      pids.push(`${id} ${status.pid}`);
    }
    return found[0] ? notTried(`acknowledged: ${found[0].message}`) : holds(pids.join(', '));
  },
};
