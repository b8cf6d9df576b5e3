import { type EffectContext, findNode, type NodeId, RollgateError, valueOf } from '../core/index.js';
import { whyLagExceeds } from '../core/gates/facts.js';
import { type Check, fails, holds, notOffered } from './check.js';
import type { Trial } from './trial.js';

/** How often the list is read after a node that was removed has been started: one that adds itself does so at once. */
const looks = 10;

export const members: Check = {
  name: 'members',
  claim: 'a member can be removed, added back as a learner, and promoted',
  breaks: 'removes a replica from the cluster and adds it back',
  async run(trial) {
    const { system, cluster, ctx, patience } = trial;
    const { membership } = system;
    if (!membership || !(await trial.offers()).membership)
      return notOffered('the adapter does not support membership changes');
    const { spare } = await trial.whole();
    const id = spare();
    const roleOf = async (): Promise<string | undefined> =>
      (await membership.members(cluster, ctx)).find((m) => m.node === id)?.role;
    trial.announce(`Removing ${id} from the cluster and adding it back`);
    trial.undoLater(`add ${id} back to the cluster`, (by) => join(trial, id, by));
    const limits = { timeoutMs: patience.recovery, pollMs: patience.poll };
    // As after a crash that has kept the answer from a run.
    const remove = () => membership.removeMember(cluster, id, limits, ctx);
    await remove();
    await remove();
    // Some do not even start.
    await trial.bringBack(id).catch((error: unknown) => {
      if (!(error instanceof RollgateError)) throw error;
    });
    for (let look = 0; look < looks; look++) {
      if ((await roleOf()) === undefined) continue;
      return fails(
        `${id} was removed but rejoined the cluster automatically when it was started`,
        'Prevent a removed node from rejoining the cluster until "add" is called for it.',
      );
    }
    await remove();
    for (let time = 0; time < 2; time++) await membership.addLearner(cluster, id, ctx);
    const added = await roleOf();
    if (added !== 'learner') {
      return fails(
        `expected ${id} to be a learner after "add", but it is ${added === undefined ? 'not a member' : `a ${added}`}`,
        'Make "add" create a learner (non-voting member), because a new node has no data yet.',
      );
    }
    await join(trial, id, ctx);
    await trial.whole();
    return holds(`${id} was removed, added back as a learner, and promoted to voter`);
  },
};

/** From wherever it stands. */
async function join(trial: Trial, id: NodeId, by: EffectContext): Promise<void> {
  const { system, cluster } = trial;
  await system.membership?.addLearner(cluster, id, by);
  await system.membership?.startMember(cluster, id, by);
  await trial.until((view) => {
    const node = findNode(view, id);
    return node !== undefined && valueOf(node.role) !== undefined && !whyLagExceeds(node, 0, '');
  });
  await system.membership?.promoteLearner(cluster, id, by);
}
