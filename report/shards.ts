import type { Summary } from './summary-schema.js';

export type WriteGap = NonNullable<Summary['writes']>['gaps'][number];

/** The replication groups where there are several; otherwise none, and a report does not speak of them. */
export function shardsOf({ nodes, migration }: Summary): string[] {
  const groups = [...new Set(nodes.map((n) => n.group))];
  return groups.length > 1 && !migration ? groups : [];
}

/** Those of one shard stand together. */
export function nodesByShard(summary: Summary): Summary['nodes'] {
  const shards = shardsOf(summary);
  return summary.nodes.toSorted((a, b) => shards.indexOf(a.group) - shards.indexOf(b.group));
}

/** The longest write gaps of one group; none where the clients of several were one crowd. */
export function gapsOf(summary: Summary, group: string): readonly WriteGap[] {
  const { writes } = summary;
  if (shardsOf(summary).length === 0) return writes?.gaps ?? [];
  return writes?.groups?.find((g) => g.id === group)?.gaps ?? [];
}

/** `pg-1 → pg-2`; `shard b: b1 → b2`. */
export const formatSwitchover = (h: Summary['switchovers'][number], summary: Summary): string =>
  `${shardsOf(summary).length > 0 ? `shard ${h.group}: ` : ''}${h.from} → ${h.to ?? '?'}`;

/** `431 ms`, `at most 12 ms`; `undefined`: not measured. */
export function formatGapOf({
  writeGapMs,
  writeGapAtMostMs,
}: Summary['switchovers'][number]): string | undefined {
  if (writeGapMs !== undefined) return `${Math.round(writeGapMs)} ms`;
  return writeGapAtMostMs === undefined ? undefined : `at most ${Math.round(writeGapAtMostMs)} ms`;
}
