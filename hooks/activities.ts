import type { ActivityDependencies } from '../activities/effect.js';
import type { HookActivities } from '../core/hooks/state.js';

export const createHookActivities = (_deps: ActivityDependencies): Partial<HookActivities> => ({});
