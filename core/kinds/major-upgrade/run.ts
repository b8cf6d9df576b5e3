import type { InputOfEvery } from '../../run/input.js';
import type { RunRecord } from '../../run/state.js';
import type { ClusterSpec, StorageMigrationSpec } from '../../spec.js';
import type { Direction } from './migration.js';
import type { MigrationState } from './state.js';

/** The documents that define a major upgrade. */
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

export type MigrationInput = MigrationRunSpec & InputOfEvery<MigrationRunState>;

/** One comparison of both copies of a migration whose changes flow in this direction. */
export interface ValidationInput extends MigrationInput {
  readonly direction: Direction;
  /** The name of the cut: a plain word that no other cut has. */
  readonly name: string;
}
