import { invalidAuthorization, sqlState } from '../server/query.js';

const invalidPassword = '28P01';

export function isPasswordError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error.cause !== undefined) return isPasswordError(error.cause);
  // The driver reports a missing password without a SQLSTATE.
  return sqlState(error) === invalidPassword || /password/i.test(error.message);
}

/** Returns whether the role is missing or pg_hba.conf rejects it. The message depends on `lc_messages`. */
export const isRoleRejected = (error: unknown): boolean =>
  error instanceof Error && sqlState(error.cause) === invalidAuthorization;
