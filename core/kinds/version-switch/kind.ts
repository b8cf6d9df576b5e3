import { text, switchShape } from '../../api/shapes.js';
import type { SwitchRunState } from './types.js';
import { type RunKind, roleAndVersionColumns } from '../kind.js';
import { describeSwitchRollback } from './undo.js';
import { switchChanges } from './activities.js';
import { sharedSteps, noSwitchover } from '../../safety/kinds.js';

const levelText = (level: string): string => `feature level ${level}`;

export const versionSwitch = {
  name: 'VersionSwitch',
  title: 'version switch',
  workflow: 'versionSwitch',
  planWorkflow: 'planVersionSwitch',
  planActivity: 'makeSwitchPlan',
  document: 'versionSwitch',
  option: '--switch',
  shape: { to: text, ...switchShape },
  changes: switchChanges,
  safety: {
    ...sharedSteps,
    restart: { notApplicable: 'no restart' },
    candidate: noSwitchover,
    attempt: noSwitchover,
  },
  target: ({ versionSwitch: { to } }) => levelText(to),
  formatTarget: (target, levels) => (levels ? levelText(`${levels.from} → ${levels.to}`) : target),
  start: ({ versionSwitch: { name, to } }) => ({
    target: levelText(to),
    aim: `switch to ${levelText(to)}`,
    memo: { versionSwitch: name, to },
  }),
  plan: {
    heading: ['Version switch of', ' to'],
    done: 'all nodes are already at this feature level',
    columns: [...roleAndVersionColumns, ['feature level', (n) => n.level ?? 'unknown']],
    matches: (nodes) => nodes.some((n) => n.level !== undefined),
  },
  aim: ({ direction, spec, plan }) =>
    direction === 'forward'
      ? `switch to ${levelText(spec.versionSwitch.to)}`
      : `rollback to ${levelText(plan?.levels?.from ?? '')}`,
  undo: describeSwitchRollback,
  // A version switch stops no node, so the table shows feature levels instead of upgrade progress.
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
  stage: { isUndoable: () => true, to: ({ versionSwitch: { to } }) => to, aim: levelText },
} as const satisfies RunKind<SwitchRunState>;
