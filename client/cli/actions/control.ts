import {
  type ControlAction,
  type RunState,
  clusterOfRun,
  type ControlInput,
  isOver,
  RollgateError,
} from '../../../core/index.js';
import { stepName } from '../../../core/plan/step-name.js';
import { phaseOf, awaitedApproval } from '../../../core/run/status.js';
import { approveCommand } from '../../../core/run/view.js';
import { hasCode } from '../../../adapters/temporal/errors.js';
import type { RunHandle } from '../../run-handle.js';
import { buildDowngrade } from '../../kinds/rolling-upgrade/downgrade.js';
import type { Invocation } from '../cli.js';
import { type ConfirmOptions, confirm } from '../launch.js';
import { exitCodes } from '../print-error.js';
import { acceptedText } from '../run-lines.js';
import { confirmAndUpgrade } from '../../kinds/rolling-upgrade/actions.js';
import { printSigned, type PrintSignedOptions } from '../print-signed.js';
import { signControl } from '../../signing.js';
import { kindOf } from '../../../core/kinds/registry.js';

/**
 * Excludes the controls that have their own commands: `rejoin` waits for the node, and `reschedule` reads
 * files.
 */
export type PlainControl = Exclude<ControlAction, 'rejoin' | 'reschedule'>;

type ControlOptions = ControlInput &
  ConfirmOptions &
  PrintSignedOptions & { readonly maxWritePause?: number };

export const sendControl =
  (action: PlainControl) =>
  async (invocation: Invocation, cluster: string, options: ControlOptions): Promise<number> => {
    const handle = await invocation.client.get(cluster).catch((error: unknown) => {
      throw action === 'rollback' ? withDowngradeAdvice(error) : error;
    });
    const { by, reason, step, planHash } = options;
    const input = { by, reason, step, planHash, maxWritePauseMs: options.maxWritePause };
    if (action === 'approve' && (step === undefined || planHash === undefined)) {
      throw incompleteApprovalError(await handle.status());
    }
    const canPrompt = invocation.context.ask !== undefined && options.yes !== true;
    if (action === 'skip' && canPrompt) {
      const { skipWarning } = kindOf(await handle.status());
      if (skipWarning !== undefined && !(await confirm(invocation, `${skipWarning} Continue?`))) {
        invocation.log('Canceled. Nothing was skipped.');
        return exitCodes.failed;
      }
    }
    if (options.printSigned === true)
      return printSigned(invocation, (key) => signControl(handle, action, input, key));
    const reply = await handle[action](input).catch(async (error: unknown) => {
      const ended = action === 'rollback' ? await stateIfFinished(handle, error) : undefined;
      if (!ended) throw error;
      // This throws `CONTROL_REFUSED` unless the run was a rolling upgrade that a downgrade can reverse.
      return buildDowngrade(ended);
    });
    // If the run had already finished, `reply` is the input of a downgrade instead of a response.
    if ('cluster' in reply) return confirmAndUpgrade(invocation, reply, options);
    invocation.data({ action, cluster: handle.cluster, ...reply }, acceptedText(action, reply));
    return exitCodes.done;
  };

function withDowngradeAdvice(error: unknown): unknown {
  if (!(error instanceof RollgateError) || error.code !== 'RUN_NOT_FOUND') return error;
  const remedy = `${error.remedy} Check that you are connected to the Temporal server that ran the upgrade. If you restarted a Temporal development server, it must use the same --db-filename as before. If the run history is no longer available, downgrade with: rollgate upgrade FILE --to PREVIOUS-VERSION --downgrade`;
  return new RollgateError(error.code, error.message, remedy, { cause: error });
}

/**
 * Returns the final state if a control was rejected because the run has finished, and undefined otherwise.
 */
async function stateIfFinished(handle: RunHandle, error: unknown): Promise<RunState | undefined> {
  if (!hasCode(error, 'CONTROL_REFUSED', 'RUN_NOT_FOUND')) return undefined;
  const state = await handle.status();
  return isOver(state) ? state : undefined;
}

/** Creates the error for an `approve` without a step or plan hash. The remedy shows the complete command. */
function incompleteApprovalError(state: RunState): RollgateError {
  const command = approveCommand(state);
  const waiting = awaitedApproval(state);
  if (!waiting || command === undefined) {
    return new RollgateError(
      'USAGE',
      `"approve" requires --step and --plan-hash, and no step is waiting for approval (run status: ${phaseOf(state)})`,
      `Check the run with: rollgate status ${clusterOfRun(state)}`,
    );
  }
  return new RollgateError(
    'USAGE',
    `"approve" requires --step and --plan-hash; step ${stepName(waiting.step)} (${waiting.title}) of plan ${state.plan?.hash ?? '?'} is waiting for approval`,
    `Review the plan, then run: ${command}`,
  );
}
