import { workflowTypes } from '../../run/control.js';
import type { UpgradeRunState } from '../../run/state.js';
import { line } from '../../run/view-block.js';
import { commonColumns, type RunKind } from '../kind.js';
import { describeUpgradeRollback } from './undo.js';

const goalOf = ({ to, downgrade }: UpgradeRunState['spec']['upgrade']): string =>
  `${downgrade ? 'downgrade' : 'upgrade'} to ${to}`;

export const rollingUpgrade: RunKind<UpgradeRunState> = {
  title: 'rolling upgrade',
  workflow: workflowTypes.rollingUpgrade,
  document: 'upgrade',
  target: ({ upgrade }) => upgrade.to,
  start: ({ upgrade }) => ({
    target: upgrade.to,
    aim: goalOf(upgrade),
    memo: { upgrade: upgrade.name, to: upgrade.to },
  }),
  plan: {
    heading: ['Rolling upgrade of', ' to'],
    done: 'all nodes already run the target version',
    columns: [
      ...commonColumns,
      ['role', (n) => n.role],
      ['current', (n) => n.from],
      ['target', (n) => (n.from === n.to ? 'no change' : n.to)],
    ],
  },
  aim: ({ direction, spec }) =>
    direction === 'forward' ? goalOf(spec.upgrade) : 'rollback to the previous version',
  details({ status, selection, earlyLevelRise }) {
    const notices = [
      // Only a running workflow keeps the selection current.
      status.kind === 'running' ? selection?.description : undefined,
      status.kind === 'ended' ? undefined : earlyLevelRise,
    ];
    return notices.flatMap((text) => (text === undefined ? [] : line(text, 'attention')));
  },
  undo: describeUpgradeRollback,
  stage: { isUndoable: () => true, to: ({ upgrade }) => upgrade.to, aim: (to) => to },
};
