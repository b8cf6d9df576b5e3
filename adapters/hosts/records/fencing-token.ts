import { type EffectContext, RollgateError } from '../../../core/index.js';

/*
 * The latest fencing token is stored next to the node's data. Changes are made by a short-lived script that
 * first compares it with the operation's token under a lock (`fencing-token.sh`).
 */

export const rejectionExitCodes = [75, 79] as const;
const [supersededExitCode, revokedExitCode] = rejectionExitCodes;

export const tokenArgument = ({ token, runId }: EffectContext): string =>
  token === undefined ? '' : `${token}:${runId}`;

export function throwIfSuperseded(node: string, ctx: EffectContext, exitCode: number | string): void {
  if (exitCode === supersededExitCode) throwSuperseded(node, ctx);
  if (exitCode === revokedExitCode) throwRevoked(ctx);
}

/** Also tells the activity, because its code may take the error for an unreachable node. */
export function throwRevoked(ctx: EffectContext): never {
  const error = new RollgateError(
    'RUN_RECOVERED',
    'an operator has taken over from this run with `rollgate recover`, so the run can make no further changes',
    'Run `rollgate recover FILE` again to list what remains. Then start a new run.',
  );
  ctx.onRevoked?.(error);
  throw error;
}

/** Parses the standard error of `revoke_runs`. Returns `undefined` if it did not store the revocation. */
export function parseStoredToken(code: number | string, stderr: string): number | undefined {
  const digits = /^\d+$/m.exec(stderr)?.[0];
  return code === 0 && digits !== undefined ? Number(digits) : undefined;
}

/** Also tells the activity, like {@link throwRevoked}. */
export function throwSuperseded(node: string, { token = 0, onSuperseded }: EffectContext): never {
  const error = new RollgateError(
    'EFFECT_OVERTAKEN',
    `an operation on ${node} that was scheduled at ${new Date(token).toISOString()} was superseded by a newer operation`,
    'No action is needed. The outdated change was not applied, and the run continues with the newer operation.',
  );
  onSuperseded?.(error);
  throw error;
}
