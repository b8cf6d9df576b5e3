import { duration, formatBytes } from '../../format.js';
import { formatEstimate } from '../../run/progress.js';
import type { StorageMigrationSpec } from './spec.js';
import type { Observed } from '../../view.js';
import type { MeasuredWork, Pair, UpgradeEstimate } from './migration.js';

/*
 * Estimates the time until a major upgrade is ready for its cutover, and the disk space that it needs. The
 * system measures the work on the servers, and this module assigns it to the steps of the plan. The estimate
 * is advisory: it neither rejects a plan nor affects its hash.
 */

export function estimateUpgrade(
  work: MeasuredWork,
  { destination }: Pair,
  { copy }: StorageMigrationSpec,
): UpgradeEstimate {
  const { walBytesPerSecond, applyBytesPerSecond, schemaMs, copyMs, indexMs, validationMs } = work;
  const isFromStandby = copy.from === 'standby';
  // The source retains WAL from the creation of the slot until replication starts.
  const retentionMs = isFromStandby ? schemaMs : schemaMs + copyMs + indexMs + validationMs;
  const retainedWalBytes = Math.round((walBytesPerSecond * retentionMs) / 1000);
  const spareRate = applyBytesPerSecond - walBytesPerSecond;
  const catchUpMs = spareRate > 0 ? (1000 * retainedWalBytes) / spareRate : undefined;
  const durations: Readonly<Record<string, number | undefined>> = isFromStandby
    ? {
        export: copyMs,
        bootstrap: schemaMs,
        'dual-write': catchUpMs,
        'validate/first': validationMs,
        ...(destination.nodes.length > 1 && { replicas: copyMs * (destination.nodes.length - 1) }),
      }
    : {
        export: schemaMs,
        bootstrap: copyMs + indexMs,
        'validate/export': validationMs,
        'dual-write': catchUpMs,
        'validate/cutover': validationMs,
      };
  const steps = Object.entries(durations).map(([step, ms]) =>
    ms === undefined ? { step } : { step, ms: Math.round(ms) },
  );
  return {
    steps,
    totalMs: steps.reduce((sum, { ms = 0 }) => sum + ms, 0),
    retentionMs: Math.round(retentionMs),
    walBytesPerSecond: Math.round(walBytesPerSecond),
    retainedWalBytes,
    walLimitBytes: work.walLimitBytes,
    targetBytes: work.targetBytes,
  };
}

const rowCopyLabels: Readonly<Record<string, string>> = {
  export: 'schema',
  bootstrap: 'copy and indexes',
  'validate/export': 'validation',
  'dual-write': 'catch-up',
  'validate/cutover': 'final validation',
};

const standbyLabels: Readonly<Record<string, string>> = {
  export: 'base backup',
  bootstrap: 'pg_upgrade',
  'dual-write': 'catch-up',
  'validate/first': 'validation',
  replicas: 'replicas',
};

export function estimateNotes(observed: Observed<UpgradeEstimate>, spec: StorageMigrationSpec): string[] {
  if (observed.kind === 'unknown')
    return [`could not estimate the duration and disk space: ${observed.reason}`];
  const { steps, walBytesPerSecond, retainedWalBytes, walLimitBytes, targetBytes } = observed.value;
  const labels = spec.copy.from === 'standby' ? standbyLabels : rowCopyLabels;
  const parts = steps.map(
    ({ step, ms }) => `${labels[step] ?? step} ${ms === undefined ? 'unknown' : formatEstimate(ms)}`,
  );
  // Each part is rounded up, and the total must match their sum.
  const totalMs = steps.reduce((sum, { ms = 0 }) => sum + 1000 * Math.ceil(ms / 1000), 0);
  const catchUpMs = steps.find(({ step }) => step === 'dual-write')?.ms;
  const notes = [
    `estimated time until the cutover: ${catchUpMs === undefined ? 'at least' : 'about'} ${formatEstimate(totalMs)} (${parts.join(', ')}), assuming the recent load and a target as fast as the source`,
    `estimated disk space: ${formatBytes(targetBytes)} on each target node including max_wal_size, and ${formatBytes(retainedWalBytes)} of retained WAL on the source, at a recent WAL rate of ${formatBytes(walBytesPerSecond)}/s`,
  ];
  if (walLimitBytes !== undefined && retainedWalBytes > walLimitBytes)
    notes.push(
      `the retained WAL would exceed its limit of ${formatBytes(walLimitBytes)}, and the copy would have to start over. Raise max_slot_wal_keep_size if it sets the limit, add disk space on the source, or upgrade during lower write traffic`,
    );
  if (catchUpMs === undefined)
    notes.push(
      'logical replication may not keep up with this WAL rate. The run reports the apply rate as soon as replication starts',
    );
  else if (catchUpMs > spec.timeouts.gate)
    notes.push(
      `catching up may take longer than timeouts.gate (${duration(spec.timeouts.gate)}), which would fail the step. Raise timeouts.gate`,
    );
  return notes;
}
