import { type ErrorCode, RollgateError } from './errors.js';
import type { NodeId, Obstacle } from './view.js';

/** Lets a plan list the error of a failed preflight check instead of failing. */
export function asObstacle(error: unknown, node?: NodeId): Obstacle & { readonly code: ErrorCode } {
  if (!(error instanceof RollgateError)) throw error;
  const { code, message, remedy } = error;
  return { code, message, remedy, ...(node !== undefined && { node }) };
}
