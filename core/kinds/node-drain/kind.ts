import { workflowTypes } from '../../run/control.js';
import type { DrainRunState } from '../../run/state.js';
import { commonColumns, type RunKind } from '../kind.js';

/**
 * Describes a node drain, which takes one node out of service for maintenance, for plans, status output and
 * reports. `document` is the key of the run's settings in its spec, `start` returns the workflow's metadata,
 * `aim` summarizes the current goal, and `undo` previews a rollback. A drain shows no such preview.
 */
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
