import { formatClock, formatDuring } from '../../format.js';
import { gapsOf, nodesByShard, shardsOf } from '../../shards.js';
import type { Summary } from '../../summary-schema.js';
import { html, type Markup } from '../markup.js';
import { laneHeight, lanesTop, left, px, right, type Time } from './axis.js';
import { noticeable } from './writes.js';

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
export function shardHead(summary: Summary, { id, top }: Lanes['shards'][number], x: Time): Markup {
  const gaps = noticeable(gapsOf(summary, id)).map((gap, i) => {
    const from = x(gap.from);
    const wide = Math.max(2, x(gap.to) - from);
    const flip = from + wide > right - 150;
    return html`<g class="gap${i > 0 && ' shorter'}"
      ><rect x="${px(from)}" y="${top + 5}" width="${px(wide)}" height="${headHeight - 10}"
        ><title>
          Write gap of ${Math.round(gap.ms)} ms in shard ${id} ${formatDuring(gap.during)}, starting at
          ${formatClock(gap.from)}
        </title></rect
      >${i === 0 && html`<text x="${px(flip ? Math.max(left + 130, from - 6) : from + wide + 6)}" y="${top + 18}" text-anchor="${flip ? 'end' : 'start'}">longest gap ${Math.round(gap.ms)} ms</text>`}</g
    >`;
  });
  return html`<g><line class="shard" x1="0" x2="${right}" y1="${top}" y2="${top}" />${gaps.reverse()}</g>`;
}
