import type { PolicyActivities } from '../../../core/policy/state.js';

/** `guardPolicy` answers `verifyRequest` itself, so this implementation runs only if no policy is in effect. */
export const createPolicyActivities = (): PolicyActivities => ({
  verifyRequest: () =>
    Promise.resolve({
      rejection: 'the worker has no policy for this cluster; start every worker with the same --clusters',
    }),
});
