import type { Capabilities } from '../core/plan/capabilities.js';
import type { OfferedCapabilities } from '../core/ports/data-system.js';
import { nextSwitchoverStep, type NodeState, type SwitchoverStep } from '../core/switchover/next-step.js';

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
/** @deprecated nextSwitchoverStep */
export const nextForPrimary = nextSwitchoverStep;
