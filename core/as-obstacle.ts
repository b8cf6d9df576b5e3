import { type ErrorCode, RollgateError } from './errors.js';
import type { NodeId, Obstacle } from './view.js';

/**
 * Converts the error of a failed preflight check to an obstacle (a condition that blocks a run). Activities and
 * systems use it so that the plan lists the problem instead of failing.
 * @throws The original error if it is not a `RollgateError`.
 */
export function asObstacle(error: unknown, node?: NodeId): Obstacle & { readonly code: ErrorCode } {
  if (!(error instanceof RollgateError)) throw error;
  const { code, message, remedy } = error;
  return { code, message, remedy, ...(node !== undefined && { node }) };
}
