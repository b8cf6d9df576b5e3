import { findNode, nodesOf, type NodeView, valueOf } from '../core/index.js';
import { type Check, fails, holds, notOffered, notTried } from './check.js';

const leadsOf = (node: NodeView | undefined): number | undefined => node?.leads && valueOf(node.leads);

export const drain: Check = {
  name: 'drain',
  claim: 'draining a node transfers leadership of all its groups to other nodes',
  breaks: 'transfers leadership of all Raft groups or partitions away from one node',
  async run(trial) {
    const { system, cluster, ctx, patience } = trial;
    const { leadership } = system;
    if (!leadership || (await trial.offers()).handsOver !== true)
      return notOffered('the adapter does not implement "drain"');
    await trial.whole();
    const nodes = nodesOf((await trial.look()).view);
    const silent = nodes.find((n) => leadsOf(n) === undefined);
    if (silent)
      return fails(
        `the adapter does not report how many groups ${silent.id} leads`,
        'Include "leads" in the "observe" response. rollgate waits for this value to reach 0 before it stops a node.',
      );
    const [node] = nodes.toSorted((a, b) => (leadsOf(b) ?? 0) - (leadsOf(a) ?? 0));
    const led = leadsOf(node) ?? 0;
    if (!node || led === 0)
      return notTried('no node has leadership to transfer ("leads" is 0 on every node)');
    const { id } = node;
    const inAll = (all: readonly NodeView[]): number => all.reduce((sum, n) => sum + (leadsOf(n) ?? 0), 0);
    trial.announce(`Transferring leadership away from ${id}`);
    trial.undoLater(`allow ${id} to become a leader again`, (by) => leadership.allow(cluster, id, by));
    await leadership.handOver(cluster, id, patience.recovery, ctx);
    let now = 0;
    const areTaken = await trial.until((view) => {
      now = inAll(nodesOf(view));
      return now >= inAll(nodes) && leadsOf(findNode(view, id)) === 0;
    });
    return areTaken
      ? holds(`the number of groups led by ${id} dropped from ${led} to 0; the other nodes now lead ${now}`)
      : fails(
          `after draining ${id}, some groups have no leader or are still led by ${id} (groups with a leader: ${inAll(nodes)} before, ${now} after)`,
          'Make "drain" transfer each group to another node, and set "leads" to the number of groups that the node currently leads.',
        );
  },
};
