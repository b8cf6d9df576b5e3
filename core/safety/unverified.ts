import type { Plan } from '../plan/plan.js';
import type { SafetyState } from './state.js';

/** Lists what a plan cannot verify, and what its run has not verified so far. */
export const unverifiedIn = ({
  plan,
  unverified = [],
}: SafetyState & { plan?: Plan | undefined }): string[] => [
  ...new Set([...(plan?.safety?.unverified ?? []), ...unverified]),
];
