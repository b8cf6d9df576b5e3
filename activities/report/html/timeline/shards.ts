import { gapsOf, nodesByShard, shardsOf } from '../../shards.js';
import type { Summary } from '../../summary-schema.js';
import type { Content } from '../../blocks.js';
import type { TimeToX } from '../svg.js';
import { laneHeight, lanesTop, separator } from './axis.js';
import { gapBars } from './writes.js';
import { presentationOf } from '../../kinds/registry.js';

const headerHeight = 28;

interface Lanes {
  /** The vertical extent of each shard, including its header. Empty if the cluster is not sharded. */
  readonly shards: readonly { readonly id: string; readonly top: number; readonly bottom: number }[];
  readonly nodes: readonly { readonly node: Summary['nodes'][number]; readonly top: number }[];
  readonly end: number;
}

export function layOutLanes(summary: Summary): Lanes {
  const ids = shardsOf(summary);
  const nodes = (presentationOf(summary).lanes ? [] : nodesByShard(summary)).map((node, i) => ({
    node,
    top: lanesTop + i * laneHeight + (ids.indexOf(node.group) + 1) * headerHeight,
  }));
  const shards = ids.map((id) => {
    const tops = nodes.filter(({ node }) => node.group === id).map(({ top }) => top - 4);
    return { id, top: Math.min(...tops) - headerHeight, bottom: Math.max(...tops) + laneHeight };
  });
  return { shards, nodes, end: lanesTop + nodes.length * laneHeight + ids.length * headerHeight };
}

export function shardHeader(summary: Summary, { id, top }: Lanes['shards'][number], x: TimeToX): Content {
  return [separator(top, 'shard'), gapBars(gapsOf(summary, id), x, top + 5, headerHeight - 10)];
}
