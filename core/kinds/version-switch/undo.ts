import type { SwitchRunState } from '../../run/state.js';

/** Whether this run has changed the feature level, or undoes a stage that did: what others did stays. */
export const hasSwitched = ({ switches, plan, pipeline }: SwitchRunState): boolean =>
  pipeline?.direction === 'back' || switches.some((s) => s.to === plan?.levels?.to && isCleared(s));

const isCleared = ({ clearedAt }: SwitchRunState['switches'][number]): boolean => clearedAt !== undefined;

/** Why there is no way back from here, or `undefined`. */
export function whyIrreversible(state: SwitchRunState): string | undefined {
  const { levels, pointOfNoReturn } = state.plan ?? {};
  if (pointOfNoReturn === undefined || !levels || !hasSwitched(state)) return undefined;
  return `${state.run.system} does not support lowering the feature level from ${levels.to} to ${levels.from}`;
}

/** What a rollback of a version switch would do from here (R-SAGA 6). */
export function undoOfSwitch(state: SwitchRunState): string {
  const { levels, pointOfNoReturn } = state.plan ?? {};
  const none = whyIrreversible(state);
  if (none !== undefined) return `not possible, because ${none}`;
  const what =
    levels && hasSwitched(state)
      ? `changes the feature level from ${levels.to} to ${levels.from}`
      : 'nothing to undo';
  return `${what}; point of no return: ${pointOfNoReturn ?? 'none'}`;
}
