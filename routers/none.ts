import type { Router } from '../core/index.js';

/**
 * No router stands between clients and nodes: clients find the primary themselves, for PostgreSQL by
 * `target_session_attrs`. No node can be taken out of routing, and the state reports that.
 */
export const createNoRouter = (): Router => ({
  drain: () => Promise.resolve(),
  restore: () => Promise.resolve(),
  state: () => Promise.resolve('not-managed'),
});
