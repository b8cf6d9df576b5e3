import type { ClusterSpec, ClusterView, EffectContext } from '../../core/index.js';
import type { TaskPreflight } from '../../core/kinds/maintenance/plan.js';
import type { ActivityDependencies } from '../effect.js';

export const inspectTask = (
  _deps: ActivityDependencies,
  _cluster: ClusterSpec,
  _name: string,
  _view: ClusterView,
  _ctx: EffectContext,
): Promise<TaskPreflight> => Promise.resolve({ obstacles: [], notes: [], effects: {} });
