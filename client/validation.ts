import { RollgateError, type RunState, type ValidationInput } from '../core/index.js';
import { flowing } from '../core/kinds/major-upgrade/phases.js';
import { activeRun } from './follow-run.js';
import type { RunHandle } from './run-handle.js';

/** How many names of cuts there may be beside each other: two comparisons at once do not share one. */
const letters = 36 ** 4;

/**
 * Controls how mismatched rows are reported. The defaults come from the `validation` settings of the major
 * upgrade.
 */
export interface ValidationOptions {
  /** The maximum number of mismatched rows to report per table. */
  readonly sample?: number;
  /** Whether to include the mismatched values, which are then stored in the Temporal workflow history. */
  readonly values?: boolean;
}

/**
 * A comparison of a migration in progress, as its run stands now.
 * @throws RollgateError `CONTROL_REFUSED`
 */
export function validationOf(state: RunState, asked: ValidationOptions | number = {}): ValidationInput {
  const options = typeof asked === 'number' ? { sample: asked } : asked;
  const { run } = state;
  if (!('migration' in state)) {
    throw refused(
      `the latest run on ${run.cluster} is a ${state.kind}, not a major upgrade`,
      'Specify the source cluster of a major upgrade that is in progress.',
    );
  }
  const { spec, migration, status } = state;
  const direction = status.kind === 'ended' ? undefined : flowing(migration);
  if (direction === undefined) {
    throw refused(
      `cannot compare the source and target clusters in the current phase of the major upgrade of ${run.cluster} (${status.kind === 'ended' ? status.outcome : migration.phase})`,
      'Run the validation after the upgrade reaches the "validating-cutover" phase and before you finalize the upgrade. Validation is unavailable during a cutover or rollback.',
    );
  }
  const { validation } = spec.migration;
  return {
    cluster: spec.cluster,
    destination: spec.destination,
    migration: {
      ...spec.migration,
      validation: {
        ...validation,
        mismatches: options.sample ?? validation.mismatches,
        values: options.values ?? validation.values,
      },
    },
    direction,
    name: `adhoc-${Math.floor(Math.random() * letters).toString(36)}`,
  };
}

/** @throws RollgateError `RUN_ALREADY_RUNNING` */
export async function requireNoRun(
  get: (cluster: string) => Promise<RunHandle>,
  cluster: string,
): Promise<void> {
  const active = await activeRun(get, cluster);
  if (!active) return;
  throw new RollgateError(
    'RUN_ALREADY_RUNNING',
    `cluster ${cluster} has a run in progress (${active.state.run.workflowId})`,
    `To roll back the run and remove the objects that it created, use: rollgate rollback ${cluster}`,
  );
}

const refused = (message: string, remedy: string): RollgateError =>
  new RollgateError('CONTROL_REFUSED', message, remedy);
