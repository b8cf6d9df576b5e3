import { type EffectContext, RollgateError } from '../../../core/index.js';

/*
 * The latest fencing token is stored next to the node's data. Changes are made by a short-lived script that
 * first compares it with the operation's token under a lock (`fencing-token.sh`).
 */

export const supersededExitCode = 75;

export const tokenArgument = ({ token }: EffectContext): string => String(token ?? '');

export function throwIfSuperseded(node: string, ctx: EffectContext, exitCode: number | string): void {
  if (exitCode === supersededExitCode) throw supersededError(node, ctx);
}

export function supersededError(node: string, { token = 0 }: EffectContext): RollgateError {
  return new RollgateError(
    'EFFECT_OVERTAKEN',
    `an operation on ${node} that was scheduled at ${new Date(token).toISOString()} was superseded by a newer operation`,
    'No action is needed. The outdated change was not applied, and the run continues with the newer operation.',
  );
}
