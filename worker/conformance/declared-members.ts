import { type EffectContext, type NodeId, nodeSpec } from '../../core/index.js';
import { type Checkpoint, checkpoints } from '../../core/kinds/cluster-growth/checkpoints.js';
import type { GrowthFacet } from '../../core/ports/growth.js';
import { CheckFailure, fails, type Finding, passes, unsupported } from './check.js';
import type { Harness } from './harness.js';

/**
 * Checks the membership changes of a service that lacks learners or live membership changes, by rebuilding a
 * replica as `rollgate grow` would. Only an empty node shows whether `fill` works.
 */
export async function checkDeclaredMembership(
  harness: Harness,
  growth: GrowthFacet,
  awaitCatchUp: (node: NodeId, ctx: EffectContext) => Promise<boolean>,
): Promise<Finding> {
  const { cluster, ctx, timeouts } = harness;
  const { noLearners, restartsAfterMembershipChange: restarts } = await harness.capabilities();
  const node = (await harness.waitHealthy()).requireSpareReplica();
  const members = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
  const { obstacles } = await growth.inspect(
    cluster,
    { members, rebuild: [node], add: [], begun: [], version: '' },
    ctx,
  );
  const blocker = obstacles.find((o) => o.acceptAs === undefined);
  if (blocker)
    return blocker.code === 'GROWTH_UNSUPPORTED'
      ? unsupported(blocker.message)
      : fails(blocker.message, blocker.remedy);

  const { data } = harness.host(nodeSpec(cluster, node));
  const original = await data.readMode(ctx);
  const stopMs = timeouts.recoveryMs;
  const joining = { node, before: {}, limits: { stopMs, startMs: timeouts.recoveryMs } };
  const resumeHint = `rollgate grow FILE --rebuild ${node}`;
  // The mode file tells the service not to bootstrap, and lets a run finish the work of a killed test.
  const mark = (checkpoint: Checkpoint, callCtx: EffectContext) =>
    data.writeMode(
      {
        mode: checkpoints[checkpoint],
        checkpoint,
        runId: ctx.runId,
        at: new Date().toISOString(),
        resumeHint,
      },
      callCtx,
    );
  let hasJoined = false;
  const join = async (callCtx: EffectContext): Promise<void> => {
    if (hasJoined) return;
    await growth.fill(cluster, joining, callCtx);
    await mark('filled', callCtx);
    await growth.start(cluster, joining, callCtx);
    // A run repeats this call after a worker crash.
    for (let i = 0; i < 2; i++) await growth.enroll?.(cluster, joining, callCtx);
    await growth.restartMembers?.(cluster, joining, 'added', callCtx);
    if (!(await awaitCatchUp(node, callCtx)))
      throw new CheckFailure(
        `${node} was added but did not catch up within ${timeouts.recoveryMs} ms`,
        'Check that the node receives the data, through "fill" if the service does not send it. If members must restart to reach a new node, list "live-membership" under "lacks".',
      );
    await growth.admit(cluster, joining, callCtx);
    await data.writeMode(original, callCtx);
    hasJoined = true;
  };

  const key = await harness.write();
  harness.announce(
    `Removing ${node} from the cluster, moving its data aside and adding it back${restarts ? '; every member restarts after each change' : ''}`,
  );
  harness.addUndo(`add ${node} back to the cluster (${resumeHint})`, join);
  await mark('clearing', ctx);
  const { kept } = await growth.retire(cluster, joining, { suffix: ctx.runId, forGood: false, stopMs }, ctx);
  await growth.restartMembers?.(cluster, joining, 'removed', ctx);
  await join(ctx);
  await harness.waitHealthy();
  if (!(await harness.canRead(key)))
    return fails(
      `an acknowledged write is missing after ${node} was added back`,
      'Make sure that a new member cannot become the leader before it has the data.',
    );
  return passes(
    [
      `${node} was removed, ${noLearners ? 'started empty, added as a voter and filled' : 'added back as a learner and promoted'}`,
      ...(restarts ? ['every member recovered from its restart after each change'] : []),
      ...(kept === undefined ? [] : [`the previous data of ${node} is retained at ${kept}`]),
    ].join('; '),
  );
}
