import type { Capabilities } from '../core/plan/capabilities.js';
import type { OfferedCapabilities } from '../core/ports/data-system.js';
import {
  type GroupSituation,
  type NodeState,
  selectStep,
  type SwitchoverStep,
} from '../core/switchover/next-step.js';

/* The current names of `core`, and aliases for names that earlier releases exported. */
export * from '../core/index.js';
export type { Host, SystemDependencies } from './host.js';

/** @deprecated Capabilities */
export type Means = Capabilities;
/** @deprecated OfferedCapabilities */
export type Offers = OfferedCapabilities;
/** @deprecated NodeState */
export type Standing = NodeState;
/** @deprecated SwitchoverStep */
export type PrimaryStep = SwitchoverStep;
/** Selects the next safe switchover step. This is `selectStep` with the released names of its options. */
export function nextSwitchoverStep(
  input: Pick<GroupSituation, 'nodes' | 'move' | 'leave' | 'asides'> & {
    readonly patient?: boolean;
    readonly hopeless?: boolean;
    readonly unstartable?: boolean;
    readonly unasked?: boolean;
  },
): SwitchoverStep {
  return selectStep({
    ...input,
    withinPreferenceWindow: input.patient,
    candidateDeadlinePassed: input.hopeless,
    primaryCannotStart: input.unstartable,
    promotionNotRequested: input.unasked,
  });
}
/** @deprecated nextSwitchoverStep */
export const nextForPrimary = nextSwitchoverStep;
