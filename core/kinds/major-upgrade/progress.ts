import type { MigrationRunState } from '../../run/state.js';
import { phaseOf } from '../../run/status.js';
import { counted, formatBytes, formatCount } from '../../format.js';
import type { MigrationState, Progress } from './state.js';

/** How fast something goes that takes long, and how long it will still take. */
interface Outlook {
  readonly rowsPerSecond: number;
  /** Absent: it does not count bytes. */
  readonly bytesPerSecond?: number;
  readonly leftMs: number;
}

/**
 * From the measured rate; `undefined` before the first range is done, and once all are.
 *
 * @param at now, ISO 8601
 */
export function outlookOf(progress: Progress, at: string): Outlook | undefined {
  const { ranges, done, rows, bytes, startedAt, work, worked } = progress;
  const elapsed = Date.parse(at) - Date.parse(startedAt);
  if (progress.endedAt !== undefined || done === 0 || done >= ranges || elapsed <= 0) return undefined;
  return {
    rowsPerSecond: (rows * 1000) / elapsed,
    ...(bytes > 0 ? { bytesPerSecond: (bytes * 1000) / elapsed } : {}),
    leftMs: elapsed * (work / worked - 1),
  };
}

/** The copy or the comparison that is in progress, in one line for people; `undefined`: neither is. */
export function progressText(
  state: Pick<MigrationRunState, 'migration' | 'status'>,
  at: string,
): string | undefined {
  const { backups } = state.migration;
  if (backups)
    return `Base backup: ${formatBytes(backups.bytes)} of ${formatBytes(backups.totalBytes)} copied`;
  const current = underWay(state.migration);
  if (!current) return undefined;
  const { what, progress, then } = current;
  const { rows, bytes, done, ranges, totalBytes } = progress;
  const amounts = [
    `${done} of ${counted(ranges, 'chunk')}`,
    counted(rows, 'row'),
    ...(bytes > 0 ? [formatBytes(bytes)] : []),
    `total table size ${formatBytes(totalBytes)}`,
  ];
  if (done >= ranges) return `${what}: ${amounts.join(', ')}; ${then}`;
  // While the run stands still, its rate tells nothing.
  const outlook = phaseOf(state) === 'migrating' ? outlookOf(progress, at) : undefined;
  return [`${what}: ${amounts.join(', ')}`, ...(outlook ? [rates(outlook), left(outlook)] : [])].join('; ');
}

/** What takes long and is in progress. */
interface UnderWay {
  readonly what: string;
  readonly progress: Progress;
  /** What follows when all ranges are done. */
  readonly then: string;
}

/** The copy or the comparison that is in progress; `undefined`: neither is. */
export function underWay(migration: MigrationState): UnderWay | undefined {
  const { phase, phases, copy, comparison } = migration;
  const entered = phases.at(-1)?.at ?? '';
  if (phase === 'bootstrapping' && copy && copy.endedAt === undefined) {
    // A copy of a new export counts from its own beginning.
    const startedAt = Date.parse(copy.startedAt) < Date.parse(entered) ? entered : copy.startedAt;
    return {
      what: 'Copy',
      progress: { ...copy, startedAt },
      then: 'building indexes and constraints',
    };
  }
  const current = comparison && Date.parse(comparison.startedAt) >= Date.parse(entered);
  if (!current || comparison.endedAt !== undefined) return undefined;
  return {
    what: `Validation ${comparison.cut}`,
    progress: comparison,
    then: 'checking for mismatched rows',
  };
}

const rates = ({ rowsPerSecond, bytesPerSecond }: Outlook): string =>
  [
    `${formatCount(Math.round(rowsPerSecond))} rows/s`,
    ...(bytesPerSecond === undefined ? [] : [`${formatBytes(bytesPerSecond)}/s`]),
  ].join(', ');

function left({ leftMs }: Outlook): string {
  const seconds = Math.max(1, Math.round(leftMs / 1000));
  if (seconds < 90) return `about ${seconds} s left`;
  const minutes = Math.round(seconds / 60);
  return minutes < 90 ? `about ${minutes} min left` : `about ${(minutes / 60).toFixed(1)} h left`;
}
