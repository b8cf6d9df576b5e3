import type { Summary } from './summary-schema.js';
import { presentationOf } from './kinds/registry.js';

export type WriteGap = NonNullable<Summary['writes']>['gaps'][number];

/** The list is empty if the report should not mention shards. */
export function shardsOf(summary: Summary): string[] {
  const groups = [...new Set(summary.nodes.map((n) => n.group))];
  return groups.length > 1 && !presentationOf(summary).lanes ? groups : [];
}

export function nodesByShard(summary: Summary): Summary['nodes'] {
  const shards = shardsOf(summary);
  return summary.nodes.toSorted((a, b) => shards.indexOf(a.group) - shards.indexOf(b.group));
}

/** The list is empty if shards were not probed separately. */
export function gapsOf(summary: Summary, group: string): readonly WriteGap[] {
  const { writes } = summary;
  if (shardsOf(summary).length === 0) return writes?.gaps ?? [];
  return writes?.groups?.find((g) => g.id === group)?.gaps ?? [];
}

export const formatSwitchover = (s: Summary['switchovers'][number], summary: Summary): string =>
  `${shardsOf(summary).length > 0 ? `shard ${s.group}: ` : ''}${s.from} → ${s.to ?? '?'}`;

/** Returns `undefined` if the gap was not measured. */
export function formatSwitchoverGap({
  writeGapMs,
  writeGapAtMostMs,
}: Summary['switchovers'][number]): string | undefined {
  if (writeGapMs !== undefined) return `${Math.round(writeGapMs)} ms`;
  return writeGapAtMostMs === undefined ? undefined : `at most ${Math.round(writeGapAtMostMs)} ms`;
}
