import { workflowTypes } from '../../run/control.js';
import type { SwitchRunState } from '../../run/state.js';
import { columnsOfAll, type RunKind } from '../kind.js';
import { undoOfSwitch } from './undo.js';

const levelWords = (level: string): string => `feature level ${level}`;

export const versionSwitch: RunKind<SwitchRunState> = {
  title: 'version switch',
  workflow: workflowTypes.versionSwitch,
  document: 'versionSwitch',
  target: ({ versionSwitch: { to } }) => levelWords(to),
  targetWords: (target, levels) => (levels ? levelWords(`${levels.from} → ${levels.to}`) : target),
  start: ({ versionSwitch: { name, to } }) => ({
    target: levelWords(to),
    aim: `switch to ${levelWords(to)}`,
    memo: { versionSwitch: name, to },
  }),
  plan: {
    heading: ['Version switch of', ' to'],
    done: 'all nodes are already at this feature level',
    columns: [
      ...columnsOfAll,
      ['role', (n) => n.role],
      ['version', (n) => n.from],
      ['feature level', (n) => n.level ?? 'unknown'],
    ],
    isOf: (nodes) => nodes.some((n) => n.level !== undefined),
  },
  aim: ({ direction, spec, plan }) =>
    direction === 'forward'
      ? `switch to ${levelWords(spec.versionSwitch.to)}`
      : `rollback to ${levelWords(plan?.levels?.from ?? '')}`,
  undo: undoOfSwitch,
  // No node is taken out: what matters is on which feature level each is.
  nodes: ({ nodes }) => ({
    kind: 'table',
    head: ['node', 'role', 'version', 'feature level', 'lag'],
    rows: nodes.map((n) => ({
      tone: n.status === 'complete' ? 'good' : 'plain',
      cells: [
        n.id,
        n.roleAfter ?? n.roleBefore,
        n.version ?? n.from,
        n.level ?? 'unknown',
        String(n.lag ?? ''),
      ],
    })),
  }),
  stage: { isUndoable: true, to: ({ versionSwitch: { to } }) => to, aim: levelWords },
};
