import { formatElapsed, formatGap, formatRole, formatVersions } from '../format.js';
import { nodesByShard, shardsOf } from '../shards.js';
import type { Summary } from '../summary-schema.js';
import { bold, chip, lostCount, type Row, type Content, section, table, caption } from '../blocks.js';
import { presentationOf } from '../kinds/registry.js';

export const nodesSection = (summary: Summary): Content =>
  section('Nodes', presentationOf(summary).nodes ?? table(nodeTable(summary), ['Status']));

export function shardsSection(summary: Summary): Content {
  const explanation =
    'The probe uses separate writers and a separate reader for each shard, so gaps are measured per shard.';
  return section('Shards', caption(explanation), table(shardTable(summary)));
}

function nodeTable(summary: Summary): Row[] {
  const { direction, asOf } = summary;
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

/** The table is empty if shards were not probed separately. */
const shardTable = ({ writes }: Summary): Row[] =>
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
