import { findNode, nodesOf, type NodeView, valueOf } from '../../core/index.js';
import { type Check, fails, holds, notOffered, notTried } from './check.js';

const leadsOf = (node: NodeView | undefined): number | undefined => node?.leads && valueOf(node.leads);

export const drain: Check = {
  name: 'drain',
  claim: 'a node hands over all further groups that it leads, and others take them',
  breaks: 'a node hands over what it leads',
  async run(trial) {
    const { system, cluster, ctx, patience } = trial;
    const { leadership } = system;
    if (!leadership || (await trial.offers()).handsOver !== true)
      return notOffered('nodes lead no further groups');
    await trial.whole();
    const nodes = nodesOf((await trial.look()).view);
    const silent = nodes.find((n) => leadsOf(n) === undefined);
    if (silent)
      return fails(`it is not told what ${silent.id} leads`, 'Say leads in observe: a run waits for 0.');
    const [node] = nodes.toSorted((a, b) => (leadsOf(b) ?? 0) - (leadsOf(a) ?? 0));
    const led = leadsOf(node) ?? 0;
    if (!node || led === 0) return notTried('no node leads a further group now');
    const { id } = node;
    const inAll = (all: readonly NodeView[]): number => all.reduce((sum, n) => sum + (leadsOf(n) ?? 0), 0);
    trial.announce(`${id} hands over what it leads`);
    trial.undoLater(`let ${id} lead again`, (by) => leadership.allow(cluster, id, by));
    await leadership.handOver(cluster, id, patience.recovery, ctx);
    let now = 0;
    const areTaken = await trial.until((view) => {
      now = inAll(nodesOf(view));
      return now >= inAll(nodes) && leadsOf(findNode(view, id)) === 0;
    });
    return areTaken
      ? holds(`${id} led ${led}, and leads none; the others lead all ${now}`)
      : fails(
          `the nodes led ${inAll(nodes)} groups before ${id} was drained, and it or nobody leads some of them now (${now} have a leader)`,
          'Hand each group to another node, and count in leads what the node leads now.',
        );
  },
};
