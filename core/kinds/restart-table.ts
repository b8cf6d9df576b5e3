import type { NodeProgress } from '../run/state.js';
import { toneOfNode, type ViewBlock } from '../run/view-block.js';

/** `head` and `cell` define the column that is specific to the kind of run. */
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
