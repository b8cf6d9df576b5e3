import type { RiskName } from './codes.js';

/** Names must match exactly, because a policy's `allowedRisks` restricts the literal entries of `accept`. */
export const isAcknowledged = (risk: RiskName | undefined, accept: readonly string[] = []): boolean =>
  risk !== undefined && accept.includes(risk);
