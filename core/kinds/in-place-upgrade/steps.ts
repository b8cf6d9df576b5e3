import { duration } from '../../format.js';
import type { Gate } from '../../gates/gate.js';
import { gateNames, healthGates } from '../../gates/step-gates.js';
import type { PlanInput } from '../../plan/input.js';
import type { PlanStep, Reversibility } from '../../plan/plan.js';
import { type Draft, draftFinish, draftPrepare, withApprovals } from '../../plan/steps.js';
import type { ClusterSpec } from '../../spec.js';
import type { InPlaceUpgradeSpec } from './spec.js';
import { groupsIn } from '../../with-only.js';
import type { InPlacePlan } from './state.js';
import type { StepType } from '../../plan/step-types.js';

/** Returns the gates that must pass before the cutover and before the old data is deleted. */
export const inPlaceGates = (cluster: ClusterSpec): Gate[] => groupsIn(cluster).flatMap(healthGates);

export const inPlaceStepTypes = {
  recover: 'stop',
  discard: 'discard',
  install: 'background',
  trial: 'background',
  cutover: 'convert',
  'restore-redundancy': 'background',
  refresh: 'background',
  backup: 'background',
  accept: 'delete-old-data',
} as const satisfies Record<string, StepType>;

const step = (
  id: keyof typeof inPlaceStepTypes,
  title: string,
  reversibility: Reversibility,
  effects: readonly string[],
): Draft => ({
  id,
  type: inPlaceStepTypes[id],
  title,
  action: { kind: 'migrate', step: id },
  reversibility,
  gates: [],
  effects,
});

export function inPlaceSteps(
  input: PlanInput,
  spec: InPlaceUpgradeSpec,
  plan: InPlacePlan,
  hasBackupTool: boolean,
): PlanStep[] {
  const required = [spec.cutover.approval && 'cutover', spec.approveFinalize && 'accept'];
  return withApprovals(
    input,
    drafts(input, spec, plan).filter(({ id }) => hasBackupTool || id !== 'backup'),
  ).map((s) => (required.includes(s.id) ? { ...s, approval: true } : s));
}

function drafts(
  input: PlanInput,
  { to, cutover }: InPlaceUpgradeSpec,
  { layout, unfinished }: InPlacePlan,
): Draft[] {
  if (unfinished === 'prepared')
    return [
      step('recover', 'Roll back the unfinished upgrade of an earlier run', 'free', [
        'restores a writable primary on the previous version',
      ]),
      step('discard', `Remove the data of version ${to}`, 'free', [
        'restores the replicas and automatic failover',
      ]),
    ];
  const { primary, replicas, spare, mode } = layout;
  const gates = gateNames({ before: inPlaceGates(input.cluster) });
  const limit = duration(cutover.maxWritePause);
  const prepare = draftPrepare(input, /* triesCanary */ false);
  const afterCutover = [
    step('restore-redundancy', 'Restore redundancy', 'none', [
      'restores automatic failover',
      'rebuilds any replica that was not converted, except the spare',
    ]),
    step('refresh', 'Update statistics and extensions', 'none', ['also verifies WAL archiving']),
    step('backup', `Take a full backup of version ${to}`, 'none', [
      'no backup covers the interval from the cutover until this step finishes',
    ]),
    {
      ...step(
        'accept',
        'Delete the data of the previous version',
        'none',
        spare === undefined ? [] : [`rebuilds the spare replica ${spare} on version ${to}`],
      ),
      gates,
    },
    draftFinish(input),
  ];
  if (unfinished === 'opened')
    return [
      step('recover', 'Resume the unfinished upgrade of an earlier run', 'none', [
        `makes sure that version ${to} accepts writes`,
      ]),
      prepare,
      ...afterCutover,
    ];
  return [
    prepare,
    step('install', `Install version ${to}`, 'free', [
      'installs the binaries and extensions alongside the current ones',
    ]),
    step('trial', 'Upgrade a copy of the schema', 'free', [
      `predicts the write pause, and rolls back if it exceeds ${limit}`,
    ]),
    {
      ...step('cutover', `Stop the cluster and convert it to version ${to}`, 'none', [
        'suspends automatic failover',
        `converts ${[primary, ...replicas].join(', ')} in ${mode} mode; writes pause here`,
        ...(spare === undefined ? [] : [`keeps the spare replica ${spare} on the previous version`]),
        `rolls back if the conversion fails or takes longer than ${limit}`,
        `resumes writes on ${primary}, after which a rollback is impossible`,
      ]),
      gates,
    },
    ...afterCutover,
  ];
}
