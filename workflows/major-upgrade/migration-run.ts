import type { Direction, Pair, Side, TableSize } from '../../core/kinds/major-upgrade/migration.js';
import { objectionToPhase } from '../../core/kinds/major-upgrade/phases.js';
import type { MigrationPhase, MigrationState } from '../../core/kinds/major-upgrade/state.js';
import { phaseDescriptions } from '../../core/kinds/major-upgrade/words.js';
import type { Activities, PairTarget } from '../../core/run/activities.js';
import type { MigrationInput } from '../../core/run/input.js';
import type { MigrationRunSpec } from '../../core/run/specs.js';
import type { MigrationRunState } from '../../core/run/state.js';
import type { StorageMigrationSpec } from '../../core/spec.js';
import { replicationName } from '../../core/format.js';
import { actLong } from '../engine/activities.js';
import { failStep, now } from '../engine/failure.js';
import { publish } from '../engine/publish.js';
import { addEvent } from '../engine/record.js';
import { checkInterrupt, newState, type Procedure, type Run, runOf } from '../engine/run.js';
import type { LedgerEntry } from '../engine/saga.js';

export type MigrationRun = Run<MigrationRunState>;

export function createMigrationRun(
  input: MigrationInput,
  procedure: Procedure<MigrationRunState>,
): MigrationRun {
  const { cluster, destination, migration } = input;
  const state = input.state ?? newMigration({ cluster, destination, migration });
  return runOf(state, procedure, (later) => ({ cluster, destination, migration, state: later }));
}

/** Where every migration begins. */
export const newMigration = (spec: MigrationRunSpec): MigrationRunState => ({
  ...newState<MigrationRunState>(spec),
  migration: {
    phase: 'preflight',
    phases: [{ phase: 'preflight', at: now() }],
    authority: 'source',
    course: { kind: 'forward' },
    validations: [],
    switches: [],
  },
});

interface PartsOfMigration {
  readonly spec: StorageMigrationSpec;
  readonly state: MigrationState;
  readonly pair: Pair;
  /** What every activity of a migration is given. */
  readonly target: PairTarget;
}

/** What nearly every step of a migration needs of its run. */
export function partsOf({ state: { spec, migration, run, identities } }: MigrationRun): PartsOfMigration {
  const target = { ...pairTarget(spec, run.id), identities };
  return { spec: spec.migration, state: migration, pair: target.pair, target };
}

export const pairTarget = (
  { cluster, destination, migration }: MigrationRunSpec,
  runId: string,
): PairTarget => ({
  pair: { source: cluster, destination },
  runId,
  ...(migration.copy.from === 'standby' && { start: 'standby' }),
});

/**
 * The tables of a side. They are not in the state of the run, which goes with every message about it.
 * @param direction in which changes flow; `undefined`: nothing flows yet
 */
export async function tablesOf(
  run: MigrationRun,
  side: Side,
  direction: Direction | undefined,
): Promise<TableSize[]> {
  const { target, pair } = partsOf(run);
  const found: TableSize[] = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const what = `List the tables in ${pair[side].name}`;
    const page: Awaited<ReturnType<Activities['listTables']>> = await actLong('listTables', what, {
      ...target,
      side,
      from,
      ...(direction !== undefined && { direction }),
    });
    found.push(...page.tables);
    from = page.next;
  }
  return found;
}

/** Go on to a phase, if what it needs has been shown. */
export function enter(run: MigrationRun, phase: MigrationPhase): void {
  const { state } = partsOf(run);
  const objection = objectionToPhase(state, phase);
  if (objection !== undefined) {
    failStep(
      'STUCK',
      objection,
      'Roll back or abort the run. Report this as a bug in rollgate, and include the workflow history.',
    );
  }
  state.phase = phase;
  state.phases.push({ phase, at: now() });
  addEvent(run, 'migration', `Entered phase ${phase} (${phaseDescriptions[phase]})`);
  publish(run.state);
}

export const stopStream = (run: MigrationRun, direction: Direction): Promise<void> =>
  actLong('stopStream', `Stop ${replicationName(direction)}`, { ...partsOf(run).target, direction });

const byHand = 'fix the cause, then run rollgate major discard';

const ofOurs = (id: string, name: string): LedgerEntry => ({
  id,
  kind: 'migration',
  name,
  value: 'present',
  giveBack: byHand,
});

export const migrationId = 'migration';
export const bookkeeping = (): LedgerEntry =>
  ofOurs(migrationId, "rollgate's progress tables and DDL-blocking event triggers on both clusters");

export const streamId = (direction: Direction): string => `stream/${direction}`;
export const streamOf = (direction: Direction): LedgerEntry =>
  ofOurs(streamId(direction), `the publication, slot and subscription for ${replicationName(direction)}`);

export const snapshotId = 'snapshot/export';
export const exportedSnapshot = (): LedgerEntry =>
  ofOurs(snapshotId, 'the source snapshot for the initial copy');

export const fenceId = (direction: Direction): string => `fence/${direction}`;
/** @param cluster the one that is closed */
export const fenceOf = (direction: Direction, cluster: string): LedgerEntry => ({
  id: fenceId(direction),
  kind: 'fence',
  name: `client access to ${cluster}`,
  formerValue: 'open',
  value: 'closed',
  giveBack: byHand,
});

export const cutId = (name: string): string => `cut/${name}`;
export const cutOf = (name: string): LedgerEntry =>
  ofOurs(cutId(name), `the snapshots for validation ${name} on both clusters`);

/**
 * Work through lists, all at once, each in `width` lanes of its own. After the first failure, or an operator's request to
 * turn, no lane takes another item, and all are waited for: nothing is still running when this throws.
 */
export async function inLanes<T>(
  run: MigrationRun,
  lists: readonly (readonly T[])[],
  width: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  let failed = false;
  const lane = async (items: Iterator<T, undefined>): Promise<void> => {
    while (!failed) {
      const { done, value: item } = items.next();
      if (done === true) return;
      try {
        checkInterrupt(run);
        await work(item);
      } catch (error) {
        failed = true;
        throw error;
      }
    }
  };
  const ended = await Promise.allSettled(
    lists.flatMap((list) => {
      const items = list[Symbol.iterator]();
      return Array.from({ length: Math.min(width, list.length) }, () => lane(items));
    }),
  );
  for (const end of ended) if (end.status === 'rejected') throw end.reason;
}
