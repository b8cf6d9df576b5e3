import { gapsOf, nodesByShard, shardsOf } from '../../shards.js';
import type { Summary } from '../../summary-schema.js';
import type { Content } from '../markup.js';
import type { Time } from '../svg.js';
import { laneHeight, lanesTop, separator } from './axis.js';
import { gapBars } from './writes.js';

const headHeight = 28;

interface Lanes {
  /** From its head to the end of its last node; none where there is one group. */
  readonly shards: readonly { readonly id: string; readonly top: number; readonly bottom: number }[];
  readonly nodes: readonly { readonly node: Summary['nodes'][number]; readonly top: number }[];
  readonly end: number;
}

/** Where the lanes of the nodes are: those of a shard together, below a head. */
export function lanesOf(summary: Summary): Lanes {
  const ids = shardsOf(summary);
  // The nodes of a migration are what they are throughout: its lanes are its phases and who takes the writes.
  const nodes = (summary.migration ? [] : nodesByShard(summary)).map((node, i) => ({
    node,
    top: lanesTop + i * laneHeight + (ids.indexOf(node.group) + 1) * headHeight,
  }));
  const shards = ids.map((id) => {
    const tops = nodes.filter(({ node }) => node.group === id).map(({ top }) => top - 4);
    return { id, top: Math.min(...tops) - headHeight, bottom: Math.max(...tops) + laneHeight };
  });
  return { shards, nodes, end: lanesTop + nodes.length * laneHeight + ids.length * headHeight };
}

/** The head of a shard: when it took no writes. */
export function shardHead(summary: Summary, { id, top }: Lanes['shards'][number], x: Time): Content {
  return [separator(top, 'shard'), gapBars(gapsOf(summary, id), x, top + 5, headHeight - 10)];
}
