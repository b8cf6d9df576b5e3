import type { ClusterSpec } from '../../spec.js';
import type { StorageMigrationSpec } from './spec.js';
import type { MigrationState } from './state.js';
import type { Direction } from './migration.js';
import type { RunState, RunRecord, CommonInput } from '../../run/state.js';

export interface MigrationRunSpec {
  /** The source cluster. */
  readonly cluster: ClusterSpec;
  /** The parsed MajorUpgrade document. */
  readonly migration: StorageMigrationSpec;
  /** The target cluster. */
  readonly destination: ClusterSpec;
}

export interface MigrationRunState extends RunRecord {
  readonly kind: 'StorageMigration';
  readonly spec: MigrationRunSpec;
  readonly migration: MigrationState;
}

export const migrationIn = (state: RunState): MigrationState | undefined =>
  'migration' in state ? state.migration : undefined;

export type MigrationInput = MigrationRunSpec & CommonInput<MigrationRunState>;

/** The input for an on-demand validation of a major upgrade that is replicating in `direction`. */
export interface ValidationInput extends MigrationInput {
  readonly direction: Direction;
  /** A unique single-word name for the snapshots to compare. */
  readonly name: string;
}

declare module '../states.js' {
  interface RunStates {
    StorageMigration: MigrationRunState;
  }
}
