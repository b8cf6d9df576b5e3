import type { RiskName } from './codes.js';

/**
 * Whether the operator has acknowledged a risk. A blocker without a risk name is never acknowledged. Names must
 * match exactly, because a policy's `allowedRisks` restricts the literal entries of `accept`.
 */
export const isAcknowledged = (risk: RiskName | undefined, accept: readonly string[] = []): boolean =>
  risk !== undefined && accept.includes(risk);
