import { isUnreachable } from './primary.js';

/** Returns a rejection handler that yields `fallback` if the server is unreachable, and rethrows any other error. */
export const ifUnreachable =
  <T>(fallback: T) =>
  (error: unknown): T => {
    if (isUnreachable(error)) return fallback;
    throw error;
  };
