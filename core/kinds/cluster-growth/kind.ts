import { workflowTypes } from '../../run/control.js';
import type { GrowthRunState } from '../../run/state.js';
import { line } from '../../run/view-block.js';
import type { ClusterGrowthSpec } from '../../spec.js';
import { commonColumns, type RunKind } from '../kind.js';
import { restartTable } from '../restart-table.js';

/** Summarizes the requested change, for example `rebuild pg-2, add pg-4 and pg-5`. */
export const describeGrowth = ({ rebuild, add }: ClusterGrowthSpec): string =>
  Object.entries({ rebuild, add })
    .flatMap(([action, ids]) => (ids.length > 0 ? [`${action} ${ids.join(' and ')}`] : []))
    .join(', ');

/**
 * Describes cluster growth (adding and rebuilding nodes) for plans, status output and reports. A rebuild
 * replaces a replica's data with a new copy. `joins` is a node's planned action, and `leftUndone` lists the
 * undo actions that failed.
 *
 * `document` is the key of the run's settings in its spec, `start` returns the workflow's metadata, `aim`
 * summarizes the current goal, and `undo` previews a rollback.
 */
export const clusterGrowth: RunKind<GrowthRunState> = {
  title: 'cluster growth',
  workflow: workflowTypes.clusterGrowth,
  document: 'growth',
  target: ({ growth }) => describeGrowth(growth),
  formatTarget: (target) => target,
  start: ({ growth }) => ({
    target: describeGrowth(growth),
    aim: `cluster growth: ${describeGrowth(growth)}`,
    memo: { growth: growth.name, add: growth.add, rebuild: growth.rebuild },
  }),
  plan: {
    heading: ['Cluster growth of', ','],
    done: 'all nodes have already joined',
    columns: [
      ...commonColumns,
      ['role', (n) => n.role],
      ['version', (n) => n.to],
      ['action', (n) => actionLabels[n.joins ?? 'no']],
    ],
    matches: (nodes) => nodes.some((n) => n.joins !== undefined),
  },
  aim({ direction, spec, status, leftUndone }) {
    if (direction === 'forward') return `cluster growth: ${describeGrowth(spec.growth)}`;
    if (status.kind !== 'ended') return 'rollback to the previous membership';
    return status.outcome === 'rolled-back' && leftUndone.length === 0
      ? 'rolled back to the previous membership'
      : `incomplete rollback of cluster growth (${describeGrowth(spec.growth)})`;
  },
  undo({ plan, nodes, members }) {
    const startedNodes = (action: string): string[] =>
      nodes
        .filter(
          (n) =>
            (n.startedAt !== undefined || members.includes(n.id)) &&
            plan?.nodes.some((p) => p.id === n.id && p.joins === action),
        )
        .map((n) => n.id);
    const parts = [
      ...startedNodes('add').map((id) => `removes ${id} from the cluster`),
      ...startedNodes('rebuild').map((id) => `does not restore the previous data of ${id}`),
    ];
    return parts.join('; ') || 'nothing to undo';
  },
  nodes: ({ nodes }) => restartTable(nodes, 'version', (n) => n.version),
  details: ({ nodes }) =>
    nodes.flatMap(({ id, kept }) =>
      kept === undefined
        ? []
        : [line(`The previous data directory of ${id} is retained at ${kept} until you delete it`)],
    ),
  stage: {
    isUndoable: ({ nodes }) => nodes.some((n) => n.joins === 'add'),
    keeps({ nodes }) {
      const rebuilt = nodes.filter((n) => n.joins === 'rebuild').map((n) => n.id);
      return rebuilt.length > 0 ? `does not restore the previous data of ${rebuilt.join(', ')}` : undefined;
    },
    to: ({ growth }) => describeGrowth(growth),
    aim: (to) => to,
  },
};

const actionLabels = { add: 'add', rebuild: 'rebuild', no: 'none' } as const;
