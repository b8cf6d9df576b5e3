import { workflowTypes } from '../../run/control.js';
import { line } from '../../run/view-block.js';
import type { ClusterGrowthSpec } from '../../spec.js';
import { columnsOfAll, type RunKind } from '../kind.js';
import { restartTable } from '../restart-table.js';
import type { GrowthRunState } from './run.js';

/** `rebuild pg-2, add pg-4 and pg-5` */
export const growthWords = ({ rebuild, add }: ClusterGrowthSpec): string =>
  Object.entries({ rebuild, add })
    .flatMap(([what, ids]) => (ids.length > 0 ? [`${what} ${ids.join(' and ')}`] : []))
    .join(', ');

export const clusterGrowth: RunKind<GrowthRunState> = {
  title: 'growth',
  workflow: workflowTypes.clusterGrowth,
  document: 'growth',
  target: ({ growth }) => growthWords(growth),
  targetWords: (target) => target,
  start: ({ growth }) => ({
    target: growthWords(growth),
    aim: `grows: ${growthWords(growth)}`,
    memo: { growth: growth.name, add: growth.add, rebuild: growth.rebuild },
  }),
  plan: {
    heading: ['Growth of', ','],
    done: 'every node is a member',
    columns: [
      ...columnsOfAll,
      ['role', (n) => n.role],
      ['version', (n) => n.to],
      ['is to', (n) => fates[n.joins ?? 'no']],
    ],
    isOf: (nodes) => nodes.some((n) => n.joins !== undefined),
  },
  aim({ direction, spec, status, leftUndone }) {
    if (direction === 'forward') return `grows: ${growthWords(spec.growth)}`;
    if (status.kind !== 'ended') return 'is rolling back to its previous members';
    return status.outcome === 'rolled-back' && leftUndone.length === 0
      ? 'was rolled back to its previous members'
      : `did not finish the rollback of: ${growthWords(spec.growth)}`;
  },
  undo({ plan, nodes }) {
    const begun = (how: string): string[] =>
      nodes
        .filter((n) => n.startedAt !== undefined && plan?.nodes.some((p) => p.id === n.id && p.joins === how))
        .map((n) => n.id);
    const parts = [
      ...begun('add').map((id) => `take ${id} out again`),
      ...begun('rebuild').map((id) => `${id} does not get its former data back`),
    ];
    return parts.join('; ') || 'nothing to undo';
  },
  nodes: ({ nodes }) => restartTable(nodes, 'version', (n) => n.version),
  details: ({ nodes }) =>
    nodes.flatMap(({ id, kept }) =>
      kept === undefined ? [] : [line(`the former data of ${id} is kept at ${kept}, until you remove it`)],
    ),
};

const fates = { add: 'be added', rebuild: 'be made anew', no: 'stay' } as const;
