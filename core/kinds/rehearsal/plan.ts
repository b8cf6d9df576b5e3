import type { RehearsalView, RehearsalRunSpec } from '../../ports/rehearsal.js';
import type { CheckSpec } from '../../hooks/spec.js';
import { type PlanFacts, type PlanInput, planNodes, applicableRisks } from '../../plan/input.js';
import type { Plan, Refusal } from '../../plan/plan.js';
import { withApprovals, type Draft } from '../../plan/steps.js';
import { obstacleRefusals, unknownStepRefusals } from '../../plan/refusals.js';
import { decidePlan } from '../../plan/verdict.js';
import { experimentalNote } from '../../plan/experimental.js';
import { completePlan } from '../../plan/hash.js';
import { nothingObserved } from '../../safety/kinds.js';
import { formatBytes, listed, duration } from '../../format.js';

export type RehearsalStep =
  'copy' | 'upgrade' | 'refresh' | 'verify' | 'compare' | 'open' | 'report' | 'keep';

/** The cluster's other checks observe production, which a rehearsal does not change. */
export const checksOnCopy = ({ cluster, rehearsal }: RehearsalRunSpec): CheckSpec[] => [
  ...(cluster.checks ?? []).filter(({ when }) => when?.includes('rehearsal')),
  ...(rehearsal.checks ?? []),
];

/** @param inspection Undefined if the system does not support rehearsals. */
export function planRehearsal(
  spec: RehearsalRunSpec,
  facts: PlanFacts,
  inspection: RehearsalView | undefined,
): Plan {
  const { cluster, rehearsal } = spec;
  const { layout, obstacles = [] } = inspection ?? {};
  const notes = inspection ? [experimentalNote('rehearsals'), ...inspection.notes] : [];
  const input: PlanInput = {
    ...facts,
    view: { ...facts.view, obstacles },
    change: { ...rehearsal, switch: { approval: false, burnIn: 0 } },
  };
  const steps = layout ? withApprovals(input, drafts(spec, layout, inspection?.workload)) : [];
  const unsupported: Refusal = {
    code: 'REHEARSAL_UNSUPPORTED',
    message: `rehearsals are not supported for ${facts.capabilities.service ?? cluster.system}`,
    remedy: 'Run the upgrade on a staging cluster instead.',
  };
  const refusals = [
    ...(inspection ? obstacleRefusals(obstacles, rehearsal.accept) : [unsupported]),
    ...(layout
      ? unknownStepRefusals(rehearsal.approvals.before, new Set(['start', ...steps.map(({ id }) => id)]))
      : []),
  ];
  const nodes = planNodes(input).map((node) => ({ ...node, to: node.from }));
  const plan = decidePlan({ nodes, steps, refusals, windows: applicableRisks(input, []) });
  const { maxRate } = rehearsal.copy;
  return {
    ...completePlan(
      'Rehearsal',
      input,
      plan,
      { target: rehearsal.to, notes },
      { source: layout?.source, mode: layout?.mode },
    ),
    notes,
    safety: nothingObserved,
    clientImpact: layout && [
      `${layout.source} performs a checkpoint and sends a base backup ${maxRate > 0 ? `at up to ${formatBytes(maxRate)}/s` : 'without a rate limit'}. No node is restarted or reconfigured.`,
    ],
  };
}

function drafts(
  spec: RehearsalRunSpec,
  layout: NonNullable<RehearsalView['layout']>,
  workload: string | undefined,
): Draft[] {
  const { to, verify, copy } = spec.rehearsal;
  const checks = checksOnCopy(spec).map(({ name }) => name);
  const isOpened = checks.length > 0 || copy.keepFor !== undefined;
  const titles: Record<RehearsalStep, string | false> = {
    copy: `Copy ${formatBytes(layout.bytes)} from ${layout.source} to ${copy.host}:${layout.directory}`,
    upgrade: `Upgrade the copy to version ${to} in ${layout.mode} mode`,
    refresh: (verify || isOpened || workload !== undefined) && 'Update extensions and statistics',
    verify: verify && 'Verify tables, indexes and materialized views',
    compare: workload !== undefined && `Compare the statements from ${workload} on both versions`,
    open:
      isOpened &&
      `Open the copy to clients${checks.length > 0 ? `, and run the checks ${listed(checks)}` : ''}`,
    report: `Write the findings${copy.keepFor === undefined ? ', and remove the copy' : ''}`,
    keep: copy.keepFor !== undefined && `Keep the copy for ${duration(copy.keepFor)}`,
  };
  return Object.entries(titles).flatMap(([id, title]) =>
    title === false
      ? []
      : {
          id,
          title,
          type: 'background',
          action: { kind: 'migrate', step: id },
          reversibility: 'free',
          gates: [],
          effects: [],
        },
  );
}
