import { isAcknowledged } from '../../../core/risks.js';
import type { NodeId } from '../../../core/view.js';
import { act } from '../../engine/activities.js';
import { failStep } from '../../engine/failure.js';
import { addEvent } from '../../engine/record.js';
import type { Run } from '../../engine/run.js';

/**
 * Fails the step if a node's restart has created a risk that would block the switchover, such as a new collation
 * version. The node has no client traffic yet. An acknowledged risk becomes a follow-up task.
 */
export async function requireNoNewRisks(run: Run, node: NodeId): Promise<void> {
  const { state, settings } = run;
  const { obstacles } = await act('observeCluster', 'Check the cluster status', run.target);
  for (const { code, message, remedy, acceptAs, blocksSwitchover, followUp } of obstacles) {
    if (!blocksSwitchover || acceptAs === undefined) continue;
    if (!isAcknowledged(acceptAs, settings.accept))
      failStep(
        code,
        message,
        `${remedy} To acknowledge the risk, run \`rollgate rollback ${state.run.cluster}\`, which returns ${node} to service, and start the run again with \`--accept ${acceptAs}\`.`,
        node,
      );
    if (!followUp || state.followUps?.some(({ what }) => what === followUp.what)) continue;
    state.followUps = [...(state.followUps ?? []), followUp];
    addEvent(run, 'step', `Continuing with the acknowledged risk ${acceptAs}: ${message}`, node);
  }
}
