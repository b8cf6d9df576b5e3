import type { MigrationRunState } from '../../../../core/kinds/major-upgrade/types.js';
import type { RunState } from '../../../../core/run/state.js';
import type { MigrationSummary } from './schema.js';
import {
  checkedIndexes,
  lostSide,
  type MigrationState,
  type SideSwitch,
} from '../../../../core/kinds/major-upgrade/state.js';
import { lossWindowOf } from '../../../../core/kinds/major-upgrade/loss.js';
import { msBetween } from '../../format.js';
import type { Validation } from '../../../../core/kinds/major-upgrade/migration.js';
import { gapDuring } from '../../summarize-writes.js';

export function summarizeMigration(state: MigrationRunState, asOf: string): MigrationSummary {
  const { migration, spec } = state;
  return {
    phase: migration.phase,
    authority: migration.authority,
    source: spec.migration.source,
    destination: spec.migration.destination,
    phases: migration.phases,
    copy: summarizeCopy(migration),
    standby: migration.standby && { node: migration.standby.node, indexes: checkedIndexes(migration) },
    cuts: migration.validations.map(summarizeValidation),
    switches: migration.switches.map((s) => summarizeCutover(s, state, asOf)),
    targetLost: lostSide(migration) === 'destination' || undefined,
    lossWindow: lossWindowOf(state),
    foreignWrites:
      migration.foreignWrites &&
      (['source', 'destination'] as const).flatMap((side) => {
        const tables = migration.foreignWrites?.[side];
        return tables ? [{ side, tables: [...tables] }] : [];
      }),
    asynchronousSince: migration.asynchronousSince,
    sourceVerifiedBy: migration.sourceVerifiedBy,
  };
}

function summarizeCopy({ copy }: MigrationState): MigrationSummary['copy'] {
  if (!copy) return undefined;
  const { rows, bytes, ranges, done, startedAt, endedAt } = copy;
  return { rows, bytes, ranges, done, ms: endedAt === undefined ? undefined : msBetween(startedAt, endedAt) };
}

export function summarizeValidation(v: Validation): MigrationSummary['cuts'][number] {
  return {
    name: v.cut,
    position: v.position.text,
    tables: v.tables,
    rows: v.rows,
    mismatches: v.mismatches,
    writePauseMs: v.writePauseMs,
    at: v.startedAt,
    endedAt: v.endedAt,
    differing: v.differing.map(({ table, rows }) => ({ table, rows })),
    differences: v.differing.flatMap((t) => t.mismatches),
  };
}

function summarizeCutover(
  s: SideSwitch,
  { writes }: RunState,
  asOf: string,
): MigrationSummary['switches'][number] {
  // An unfinished or canceled cutover has no record of when writes resumed.
  const span = s.openedAt === undefined ? undefined : { startedAt: s.startedAt, endedAt: s.openedAt };
  return {
    ...s,
    position: s.position?.text,
    measuredGapMs: writes && span && gapDuring(span, writes, asOf),
  };
}
