import { kindOfSpec } from '../kinds/registry.js';
import { stepName } from '../plan/step-name.js';
import { clustersOf, documentOf, type RunSpec } from '../run/documents.js';

/*
 * Before a train's run deletes the old data, it pauses itself on behalf of the wave. Unlike an approval request,
 * that pause never expires, and the train needs no signing key to lift it.
 */

/** This owner differs from that of a halt, so that resuming the train does not start a finalization. */
export const finalizationOwner = (train: string): string => `the wave of train ${train}`; // stored text

/** Returns whether the wave's checks replace an operator's approval of this step. */
export const isApprovedByTrain = (spec: RunSpec, step: string): boolean =>
  step === kindOfSpec(spec).train?.finalStep &&
  !documentOf(spec).approvals.before.map(stepName).includes(stepName(step)) &&
  !clustersOf(spec).some(({ policy }) => policy?.approvals?.includes('finalize'));
