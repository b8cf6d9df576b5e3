import type { Router } from '../../core/index.js';

/**
 * Clients find the primary themselves, for example with libpq's `target_session_attrs`, so nodes cannot be
 * drained.
 */
export const createNoRouter = (): Router => ({
  drain: () => Promise.resolve(),
  restore: () => Promise.resolve(),
  state: () => Promise.resolve('not-managed'),
});
