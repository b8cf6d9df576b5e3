import { all, optional, text } from '../../api/shapes.js';
import type { SwitchoverRunSpec, SwitchoverRunState } from './types.js';
import { describeSelection } from './selection.js';
import { sharedSteps, reversible } from '../../safety/kinds.js';
import { type RunKind, roleAndVersionColumns } from '../kind.js';
import { choosesPrimary } from '../../plan/capabilities.js';

const target = (spec: SwitchoverRunSpec): string => describeSelection(spec.switchover);
const goal = (to: string): string => `switchover to ${to}`;

export const switchover = {
  name: 'Switchover',
  title: 'switchover',
  workflow: 'switchover',
  planWorkflow: 'planSwitchover',
  planActivity: 'makeSwitchoverPlan',
  document: 'switchover',
  option: '--switchover',
  shape: all(optional(text), 'to', 'from'),
  safety: { ...sharedSteps, proof: reversible },
  target,
  formatTarget: goal,
  start: (spec) => ({
    target: goal(target(spec)),
    aim: goal(target(spec)),
    memo: { switchover: spec.switchover.name },
  }),
  plan: {
    heading: ['Switchover of', ' to'],
    done: 'the primary does not need to change',
    rollback:
      'none; until the run ends, a rollback switches back if the system lets rollgate choose the primary',
    columns: roleAndVersionColumns,
  },
  aim: ({ direction, spec }) => `${direction === 'forward' ? '' : 'rollback of the '}${goal(target(spec))}`,
  undo: ({ plan, switchovers }) =>
    choosesPrimary(plan?.means) && switchovers.some(({ result }) => result !== 'restored')
      ? 'switches back to the original primary'
      : 'ends the run, and leaves the primary role where it is',
  nodes: ({ nodes }) => ({
    kind: 'table',
    head: ['node', 'group', 'role', 'version'],
    rows: nodes.map((n) => ({
      tone: n.status === 'failed' ? 'bad' : 'plain',
      cells: [n.id, n.group, n.roleAfter ?? n.roleBefore, n.version ?? n.from],
    })),
  }),
  canSkip: ({ step }) => step?.startsWith('check/') === true,
  afterEnd: () => ({ remedy: 'To transfer the primary role again, run: rollgate switchover FILE --to NODE' }),
  stage: {
    isUndoable: () => false,
    keeps: () => 'does not switch back after the stage has completed',
    aim: goal,
  },
} as const satisfies RunKind<SwitchoverRunState>;
