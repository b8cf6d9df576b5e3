import {
  CancellationScope,
  ChildWorkflowFailure,
  executeChild,
  rootCause,
  sleep,
  TimeoutFailure,
  uuid4,
} from '@temporalio/workflow';
import { checkSettings } from '../../core/hooks/configured-checks.js';
import type { CheckSpec } from '../../core/hooks/spec.js';
import type { CheckContext, CheckResult } from '../../core/hooks/state.js';
import { clipText } from '../../core/train/text.js';

type CheckWorkflow = NonNullable<CheckSpec['workflow']>;

/** Each attempt adds to the run's history, so the interval is extended to stay within this number. */
const maxAttempts = 50;

/** Executes a user's workflow as a child until it passes or the check times out, and returns the last result. */
export async function runCheckWorkflow(
  check: CheckSpec,
  workflow: CheckWorkflow,
  context: CheckContext,
): Promise<CheckResult> {
  const { timeout, interval } = checkSettings(check);
  const deadline = Date.now() + timeout;
  const pauseMs = Math.max(interval, Math.ceil(timeout / maxAttempts));
  let result: CheckResult = {
    verdict: 'unknown',
    observed: `workflow ${workflow.type} did not finish; make sure that a worker on task queue ${workflow.taskQueue} can run it`,
  };
  while (Date.now() < deadline) {
    result = (await executeOnce(workflow, context, deadline - Date.now())) ?? result;
    if (result.verdict === 'pass' || Date.now() + pauseMs >= deadline) break;
    await sleep(pauseMs);
  }
  return result;
}

/** Returns `undefined` if the workflow times out. */
async function executeOnce(
  { type, taskQueue }: CheckWorkflow,
  context: CheckContext,
  timeoutMs: number,
): Promise<CheckResult | undefined> {
  try {
    const value: unknown = await executeChild(type, {
      taskQueue,
      workflowId: `rollgate-check/${context.cluster}/${context.check}/${uuid4()}`,
      args: [context],
      workflowExecutionTimeout: timeoutMs,
      // An abort must not depend on the user's worker.
      cancellationType: 'TRY_CANCEL',
      parentClosePolicy: 'REQUEST_CANCEL',
    });
    const observed = clipText(`workflow ${type} returned ${JSON.stringify(value ?? null)}`);
    return { verdict: verdictOf(value), observed };
  } catch (error) {
    if (CancellationScope.current().consideredCancelled || !(error instanceof ChildWorkflowFailure))
      throw error;
    if (error.cause instanceof TimeoutFailure) return undefined;
    return {
      verdict: 'fail',
      observed: clipText(`workflow ${type} failed: ${rootCause(error) ?? error.message}`),
    };
  }
}

function verdictOf(value: unknown): CheckResult['verdict'] {
  if (value === undefined || value === null) return 'pass';
  const passed = typeof value === 'object' && 'passed' in value ? value.passed : value;
  if (typeof passed !== 'boolean') return 'unknown';
  return passed ? 'pass' : 'fail';
}
