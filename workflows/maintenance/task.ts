import type { MaintenanceRunState } from '../../core/run/state.js';
import type { NodeId } from '../../core/view.js';
import type { Run } from '../engine/run.js';

export const beforeTask = (_run: Run<MaintenanceRunState>, _node: NodeId): Promise<void> => Promise.resolve();
export const runTask = beforeTask;
export const afterTask = beforeTask;
