import { nameInWorkflowId } from '../core/api/launch.js';
import {
  type ControlAction,
  type ControlInput,
  messageOf,
  type PipelineInput,
  type RunSpec,
} from '../core/index.js';
import { controlText, startText } from '../core/policy/signed-text.js';
import { isRestricted, type Starter, stepActions } from '../core/policy/state.js';
import { awaitedWindow, currentFailure, awaitedApproval } from '../core/run/status.js';
import { requestIdsOf } from '../adapters/temporal/runs.js';
import { signText } from '../adapters/util/ssh-signature.js';
import { currentUser } from './current-user.js';
import type { RunHandle } from './run-handle.js';

type SignedRun = Pick<RunHandle, 'workflowId' | 'runId' | 'status'>;

/**
 * Signs a control request without sending it. The result is the payload of a Temporal signal or update, and is
 * valid for one hour. `step` defaults to the pending step.
 *
 * @param keyFile - The path of a private SSH key, or of the public key of a key in ssh-agent.
 * @example
 * ```ts
 * const payload = await signControl(run, 'approve', { step: 'start', planHash }, '/home/bob/.ssh/id_ed25519');
 * ```
 */
export async function signControl(
  run: SignedRun,
  action: ControlAction,
  input: ControlInput,
  keyFile: string,
): Promise<ControlInput> {
  const request = { ...input, signedAt: new Date().toISOString() };
  if (stepActions.includes(action) && (input.step === undefined || input.planHash === undefined)) {
    const state = await run.status();
    request.step ??= (awaitedApproval(state) ?? awaitedWindow(state) ?? currentFailure(state))?.step;
    // An approval must name the plan that the approver reviewed.
    if (action !== 'approve') request.planHash ??= state.plan?.hash;
  }
  const text = controlText(action, { cluster: nameInWorkflowId(run.workflowId), run: run.runId }, request);
  return { ...request, signature: await signText(text, keyFile) };
}

/**
 * Signs the start of a run without starting it. The result is the `starter` field of a workflow input that requests
 * the same operation, and is valid for one hour.
 *
 * @param keyFile - The path of a private SSH key, or of the public key of a key in ssh-agent.
 * @example
 * ```ts
 * const starter = await signStart(checkTarget(specs), '/etc/ci/id_ed25519');
 * ```
 */
export async function signStart(input: RunSpec | PipelineInput, keyFile: string): Promise<Starter> {
  const signedAt = new Date().toISOString();
  const signature = await signText(startText(requestIdsOf(input), signedAt), keyFile);
  return { by: currentUser(), signedAt, signature };
}

const optionallySigned: readonly ControlAction[] = ['pause', 'abort', 'reject', 'rollback'];

/** Signs a request that a client is about to send. An unusable key never prevents an operator from stopping a run. */
export async function withSignature(
  run: SignedRun,
  action: ControlAction,
  input: ControlInput,
  keyFile: string | undefined,
): Promise<ControlInput> {
  if (keyFile === undefined) return input;
  if (isRestricted(action, input)) return signControl(run, action, input, keyFile);
  if (!optionallySigned.includes(action)) return input;
  return signControl(run, action, input, keyFile).catch((error: unknown) => {
    process.emitWarning(`Sending "${action}" without a signature: ${messageOf(error)}`);
    return input;
  });
}
