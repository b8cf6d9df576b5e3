import type { ClusterSpec } from '../../spec.js';
import type { MaintenanceSpec } from './spec.js';
import type { NodeId } from '../../view.js';
import type { NodeWork } from './next-step.js';
import type { RunRecord, CommonInput } from '../../run/state.js';

export interface MaintenanceRunSpec {
  readonly cluster: ClusterSpec;
  readonly maintenance: MaintenanceSpec;
}

export interface MaintenanceRunState extends RunRecord {
  readonly kind: 'Maintenance';
  readonly spec: MaintenanceRunSpec;
  /** The nodes that still need the restart or task. */
  remaining: NodeId[];
  /** The nodes that were restarted ahead of the ordinary sequence. */
  readonly restartedFirst: NodeId[];
  /** The most recent work on a replica, and the stage at which a retry continues. */
  current?: NodeWork & { stage: 'draining' | 'task' | 'starting' };
}

export type MaintenanceInput = MaintenanceRunSpec & CommonInput<MaintenanceRunState>;

declare module '../states.js' {
  interface RunStates {
    Maintenance: MaintenanceRunState;
  }
}
