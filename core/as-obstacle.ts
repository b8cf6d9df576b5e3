import { type ErrorCode, RollgateError } from './errors.js';
import type { NodeId, Obstacle } from './view.js';

/** What has failed in a rehearsal is an obstacle. @throws the error itself, where it is no RollgateError */
export function asObstacle(error: unknown, node?: NodeId): Obstacle & { readonly code: ErrorCode } {
  if (!(error instanceof RollgateError)) throw error;
  const { code, message, remedy } = error;
  return { code, message, remedy, ...(node !== undefined && { node }) };
}
