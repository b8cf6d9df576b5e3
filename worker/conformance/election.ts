import { awaitLeader, stopLeader } from '../../activities/switchover/election.js';
import { type Promotion, RollgateError } from '../../core/index.js';
import { createNoRouter } from '../../adapters/routers/none.js';
import { CheckFailure } from './check.js';
import type { Harness, HealthyGroup } from './harness.js';
import { whileWriting } from './write-load.js';

/** The default of `timeouts.switchover`. */
const electionMs = 30_000;

/**
 * Checks the declaration that a service lacks leadership transfer. Stops the leader under write load with the
 * code that a run uses, and verifies that another voter takes over with every acknowledged write.
 * @returns The new leader and a summary.
 */
export async function checkElection(
  harness: Harness,
  healthy: HealthyGroup,
): Promise<{ leader: string; summary: string }> {
  const { cluster, system, host, ctx, recovery } = harness;
  const { primary: from, epoch: before, requireSpareReplica } = healthy;
  const group = healthy.group.id;
  // This call throws unless the group tolerates the loss of a node.
  requireSpareReplica();
  const deps = { system: () => system, host, router: createNoRouter };
  const input = { ...recovery, cluster, runId: ctx.runId };
  const elect = async (): Promise<Promotion> => {
    await stopLeader(deps, { ...input, node: from, accept: [] }, ctx);
    const timeoutMs = Math.min(electionMs, recovery.timeoutMs);
    return awaitLeader(deps, { ...input, group, from, timeoutMs }, ctx).catch((error: unknown) => {
      if (!(error instanceof RollgateError)) throw error;
      throw new CheckFailure(
        error.message,
        'List "leadership-transfer" under "lacks" only if the service elects a leader automatically. Otherwise, implement "transfer".',
      );
    });
  };
  harness.announce(`Stopping leader ${from} to force an election`);
  harness.addUndo(`restart ${from}`, (undoCtx) => harness.restoreNode(from, undoCtx));
  const { result, acknowledged, lost } = await whileWriting(harness, group, elect);
  const { node, epoch } = result;
  if (lost > 0) {
    throw new CheckFailure(
      `stopping leader ${from} lost ${lost} of ${acknowledged} acknowledged writes`,
      'Acknowledge a write only after a majority of the voters have it.',
    );
  }
  if (epoch <= before) {
    throw new CheckFailure(
      `${node} was elected in epoch ${epoch}, but ${from} was the leader in epoch ${before}`,
      'Make the "epoch" value in the "observe" response increase whenever the primary changes.',
    );
  }
  await harness.restoreNode(from);
  const summary = `no leadership transfer: ${node} was elected after ${from} stopped, epoch ${before} → ${epoch}; ${acknowledged} writes, none lost`;
  return { leader: node, summary };
}
