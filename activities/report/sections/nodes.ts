import { formatElapsed, formatGap, formatRole, sideLabel } from '../format.js';
import { nodesByShard, shardsOf } from '../shards.js';
import type { MigrationSummary, Summary } from '../summary-schema.js';
import { bold, chip, lostCount, type Row } from '../blocks.js';

export function nodeTable(summary: Summary): Row[] {
  const { migration, direction, asOf } = summary;
  if (migration) return majorUpgradeNodeTable(summary.nodes, migration);
  const isSharded = shardsOf(summary).length > 0;
  return nodesByShard(summary).map((node) => ({
    ...(isSharded && { Shard: node.group }),
    Node: bold(node.id),
    Role: formatRole(node),
    Version: formatVersions(node, direction),
    'Reported version': node.version ?? (formatRole(node) === 'none' ? '' : 'unknown'),
    Status: chip(`s-${node.status}`, node.status, formatRemarks(node)),
    Duration: node.startedAt && formatElapsed(node.startedAt, node.endedAt ?? asOf),
  }));
}

/** Here, `roleBefore` is `source` or `destination`. */
const majorUpgradeNodeTable = (nodes: Summary['nodes'], migration: MigrationSummary): Row[] =>
  nodes.map((node) => ({
    Node: bold(node.id),
    Cluster: sideLabel(node.roleBefore),
    'Cluster name': node.roleBefore === 'source' ? migration.source : migration.destination,
    Version: formatVersions(node, 'forward'),
    '':
      node.roleBefore === migration.authority
        ? chip('takes-writes', 'active cluster')
        : migration.phase === 'accepted' && chip('', 'retired'),
  }));

/** The table is empty if shards were not probed separately. */
export const shardTable = ({ writes }: Summary): Row[] =>
  (writes?.groups ?? []).map((shard) => {
    const gap = formatGap(shard.longestGapMs, shard.longestGapDuring);
    return {
      Shard: bold(shard.id),
      Writers: shard.writers,
      Acknowledged: shard.acknowledged,
      Lost: lostCount(shard.lost),
      Unknown: shard.unknown,
      'Longest write gap': shard.id === writes?.longestGapGroup ? bold(gap) : gap,
      'Longest read gap':
        shard.longestReadGapMs === null ? 'unknown' : `${Math.round(shard.longestReadGapMs)} ms`,
    };
  });

/** Formats a node's version change, such as `17.5 → 17.10`, or `back to 17.5` in a rollback. */
function formatVersions(node: Summary['nodes'][number], direction: Summary['direction']): string {
  if (node.from === node.to) return node.to;
  if (direction === 'forward') return `${node.from} → ${node.to}`;
  return node.swappedAt === undefined ? `remained on ${node.from}` : `back to ${node.from}`;
}

const formatRemarks = ({
  reason,
  storage,
  restartedAt,
  rebootedAt,
  kept,
}: Summary['nodes'][number]): string =>
  [
    reason,
    storage && `storage: ${storage}`,
    rebootedAt && 'host rebooted',
    restartedAt && 'restart verified',
    kept && `previous data kept at ${kept}`,
  ]
    .filter((remark) => remark !== undefined)
    .join('; ');
