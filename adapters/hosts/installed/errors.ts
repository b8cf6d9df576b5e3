import { hostCommandFailure, messageOf, RollgateError } from '../../../core/index.js';
import type { ScriptResult } from '../../shell/shell.js';

/* The HOST_UNKNOWN errors of an installed host, which mean that its state could not be read or changed. */

const remedy =
  "Check the node's host settings in the cluster file, and test them manually as the worker's user.";

/** The host returned no result for a script, for example because SSH or sudo failed. */
export class ShellUnavailable extends RollgateError {
  constructor(node: string, cause: unknown) {
    super('HOST_UNKNOWN', `node ${node}: ${hostCommandFailure}: ${messageOf(cause)}`, remedy, { cause });
  }
}

export const unknownHost = (node: string, reason: string, cause?: unknown): RollgateError =>
  new RollgateError('HOST_UNKNOWN', `node ${node}: ${reason}`, remedy, { cause });

/** @param action Completes the message "could not ...", for example `read the mode file`. */
export function requireSuccess(
  { node }: { readonly node: string },
  action: string,
  result: ScriptResult,
): ScriptResult {
  if (result.code === 0) return result;
  const output = (result.stderr || result.stdout.toString('utf8').trim()).slice(-1000);
  throw unknownHost(node, `could not ${action} (exit code ${result.code}): ${output || 'no output'}`);
}
