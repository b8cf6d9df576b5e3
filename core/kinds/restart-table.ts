import type { NodeProgress } from '../run/state.js';
import { toneOfNode, type ViewBlock } from '../run/view-block.js';

/** The table of a run that changes no version, and ends with a restart of each node. One column is the caller's. */
export const restartTable = (
  nodes: readonly NodeProgress[],
  head: string,
  cell: (node: NodeProgress) => string | undefined,
): ViewBlock => ({
  kind: 'table',
  head: ['node', 'status', 'role', head, 'lag', 'restarted'],
  rows: nodes.map((n) => ({
    tone: toneOfNode(n.status),
    cells: [
      n.id,
      n.status,
      n.roleAfter ?? n.roleBefore,
      cell(n) ?? '',
      String(n.lag ?? ''),
      n.restartedAt === undefined ? 'no' : 'yes',
    ],
  })),
});
