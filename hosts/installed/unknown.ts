import { machineUnasked, messageOf, RollgateError } from '../../core/index.js';
import type { Answer } from '../../shell/shell.js';

const remedy =
  "Check the node's host settings in the cluster file, and test them manually as the worker's user.";

/** The host returned no result for a script, for example because SSH or sudo failed. */
export class ShellUnavailable extends RollgateError {
  constructor(node: string, cause: unknown) {
    super('HOST_UNKNOWN', `node ${node}: ${machineUnasked}: ${messageOf(cause)}`, remedy, { cause });
  }
}

export const unknownHost = (node: string, reason: string, cause?: unknown): RollgateError =>
  new RollgateError('HOST_UNKNOWN', `node ${node}: ${reason}`, remedy, { cause });

/**
 * @param what completes "could not ...", for example `read the mode file`
 * @throws HOST_UNKNOWN if the script failed
 */
export function must({ node }: { readonly node: string }, what: string, answer: Answer): Answer {
  if (answer.code === 0) return answer;
  const said = (answer.stderr || answer.stdout.toString('utf8').trim()).slice(-1000);
  throw unknownHost(node, `could not ${what} (exit code ${answer.code}): ${said || 'no output'}`);
}
