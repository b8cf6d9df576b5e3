import type { MigrationRunState } from '../../run/state.js';
import { phaseOf } from '../../run/status.js';
import { counted, formatBytes, formatCount } from '../../format.js';
import type { MigrationState, Progress } from './state.js';

/*
 * Formats the progress of a major upgrade's initial copy and validations for status output. The copy fills
 * the target cluster during the phase `bootstrapping`. A validation (`comparison`) compares both clusters in
 * a named pair of snapshots (`cut`). Both process tables in chunks (`ranges`).
 */

/** The throughput and estimated remaining time of a copy or validation. */
interface Estimate {
  readonly rowsPerSecond: number;
  /** Omitted if the operation does not count bytes. */
  readonly bytesPerSecond?: number;
  readonly leftMs: number;
}

/**
 * Estimates the remaining time from the measured rate. Returns `undefined` before the first chunk is complete
 * and after the last one.
 * @param now The current time, in ISO 8601 format.
 */
export function estimateProgress(progress: Progress, now: string): Estimate | undefined {
  const { ranges, done, rows, bytes, startedAt, work, worked } = progress;
  const elapsed = Date.parse(now) - Date.parse(startedAt);
  if (progress.endedAt !== undefined || done === 0 || done >= ranges || elapsed <= 0) return undefined;
  return {
    rowsPerSecond: (rows * 1000) / elapsed,
    ...(bytes > 0 ? { bytesPerSecond: (bytes * 1000) / elapsed } : {}),
    // `work` is the estimated total in pages, and `worked` is the completed part.
    leftMs: elapsed * (work / worked - 1),
  };
}

/**
 * Describes the running base backup, copy or validation in one line, or returns `undefined` if there is none.
 */
export function progressText(
  state: Pick<MigrationRunState, 'migration' | 'status'>,
  now: string,
): string | undefined {
  const { backups } = state.migration;
  if (backups)
    return `Base backup: ${formatBytes(backups.bytes)} of ${formatBytes(backups.totalBytes)} copied`;
  const current = activeOperation(state.migration);
  if (!current) return undefined;
  const { label, progress, nextWork } = current;
  const { rows, bytes, done, ranges, totalBytes } = progress;
  const amounts = [
    `${done} of ${counted(ranges, 'chunk')}`,
    counted(rows, 'row'),
    ...(bytes > 0 ? [formatBytes(bytes)] : []),
    `total table size ${formatBytes(totalBytes)}`,
  ];
  const summary = `${label}: ${amounts.join(', ')}`;
  if (done >= ranges) return `${summary}; ${nextWork}`;
  // The rate is meaningless while the run is paused or waiting.
  const estimate = phaseOf(state) === 'migrating' ? estimateProgress(progress, now) : undefined;
  return estimate ? `${summary}; ${formatRates(estimate)}; ${formatRemaining(estimate)}` : summary;
}

/** A running copy or validation. */
interface ActiveOperation {
  readonly label: string;
  readonly progress: Progress;
  /** A description of the work that follows the last chunk. */
  readonly nextWork: string;
}

/** Returns the running copy or validation, or `undefined` if there is none. */
export function activeOperation(migration: MigrationState): ActiveOperation | undefined {
  const { phase, phases, copy, comparison } = migration;
  const entered = phases.at(-1)?.at ?? '';
  if (phase === 'bootstrapping' && copy && copy.endedAt === undefined) {
    // If the export was repeated, measure from the start of the new copy.
    const startedAt = Date.parse(copy.startedAt) < Date.parse(entered) ? entered : copy.startedAt;
    return {
      label: 'Copy',
      progress: { ...copy, startedAt },
      nextWork: 'building indexes and constraints',
    };
  }
  // The state keeps the latest validation. Ignore it if it started in an earlier phase.
  const current = comparison && Date.parse(comparison.startedAt) >= Date.parse(entered);
  if (!current || comparison.endedAt !== undefined) return undefined;
  return {
    label: `Validation ${comparison.cut}`,
    progress: comparison,
    nextWork: 'checking for mismatched rows',
  };
}

const formatRates = ({ rowsPerSecond, bytesPerSecond }: Estimate): string =>
  [
    `${formatCount(Math.round(rowsPerSecond))} rows/s`,
    ...(bytesPerSecond === undefined ? [] : [`${formatBytes(bytesPerSecond)}/s`]),
  ].join(', ');

function formatRemaining({ leftMs }: Estimate): string {
  const seconds = Math.max(1, Math.round(leftMs / 1000));
  if (seconds < 90) return `about ${seconds} s left`;
  const minutes = Math.round(seconds / 60);
  return minutes < 90 ? `about ${minutes} min left` : `about ${(minutes / 60).toFixed(1)} h left`;
}
