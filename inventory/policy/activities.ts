import type { ActivityDependencies } from '../../activities/index.js';
import type { PolicyActivities } from '../../core/policy/state.js';

export const createPolicyActivities = (_deps: ActivityDependencies): PolicyActivities => ({});
