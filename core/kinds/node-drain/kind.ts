import { workflowTypes } from '../../run/control.js';
import type { DrainRunState } from '../../run/state.js';
import { commonColumns, type RunKind } from '../kind.js';

export const nodeDrain: RunKind<DrainRunState> = {
  title: 'node drain',
  workflow: workflowTypes.nodeDrain,
  document: 'drain',
  target: ({ drain }) => drain.node,
  formatTarget: (node) => `drain of ${node}`,
  start: ({ drain: { node } }) => ({
    target: `drain of ${node}`,
    aim: `drain of ${node}`,
    memo: { node },
  }),
  plan: {
    heading: ['Node drain in', ':'],
    done: 'no node needs to be drained',
    columns: [...commonColumns, ['role', (n) => n.role], ['version', (n) => n.from]],
  },
  aim: ({ spec }) => `drain of ${spec.drain.node}`,
  undo: () => undefined,
};
