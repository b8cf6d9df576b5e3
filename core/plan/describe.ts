import type { PlanWords } from '../kinds/kind.js';
import { runKinds } from '../kinds/registry.js';
import { aligned } from '../text.js';
import type { PipelinePlan, Plan, PlanStep, Refusal, Reversibility } from './plan.js';

/**
 * A plan as a person reads it before approving: plain text, aligned, for a terminal or a log.
 *
 * @param words of the kind of run that it is the plan of; default: a migration, a version switch or a rolling upgrade, as its nodes say
 */
export function describePlan(plan: Plan, words: PlanWords = wordsOf(plan)): string {
  const sections = [
    heading(plan, words),
    nodesOf(plan, words),
    ...plan.refusals.map(describeRefusal),
    ...plan.steps.map((step, i) => describeStep(step, i, plan)),
    plan.windows.map((w) => `accepted: ${w.name}\n    ${w.risk}`),
    plan.notes.map((note) => `note: ${note}`),
    plan.kind === 'possible' ? [lastWord(plan)] : [],
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}

const wordsOf = ({ nodes }: Plan): PlanWords =>
  Object.values(runKinds).find(({ plan }) => plan.isOf?.(nodes))?.plan ?? runKinds.RollingUpgrade.plan;

const nodesOf = ({ nodes }: Plan, { columns }: PlanWords): string[] =>
  aligned([columns.map(([head]) => head), ...nodes.map((n) => columns.map(([, cell]) => cell(n)))]);

/** The plans of all stages, and the one hash that stands for them. */
export const describePipelinePlan = (plan: PipelinePlan): string =>
  [
    [
      `Pipeline of ${plan.stages.length} stages: ${plan.kind}`,
      `plan ${plan.hash}`,
      ...(plan.pointOfNoReturn
        ? [`point of no return: ${plan.pointOfNoReturn.step} of stage ${plan.pointOfNoReturn.stage}`]
        : []),
    ].join('\n'),
    ...plan.stages.map(
      ({ name, plan: stage }, i) =>
        `stage ${i + 1}: ${name}${i === 0 ? '' : ', from what the stages before leave'}\n${describePlan(stage)}`,
    ),
  ].join('\n\n');

function heading(plan: Plan, { heading: words, done }: PlanWords): string[] {
  const verdicts: Record<Plan['kind'], string> = {
    possible: 'possible',
    done: `nothing to do, ${done}`,
    refused: 'refused, nothing has been changed',
  };
  return [
    `${words[0]} ${plan.cluster} (${plan.system})${words[1]} ${plan.target}: ${verdicts[plan.kind]}`,
    `plan ${plan.hash}, observed ${plan.observedAt}`,
  ];
}

const describeRefusal = (refusal: Refusal): string[] => [
  `refused: ${refusal.code}${refusal.node === undefined ? '' : ` (${refusal.node})`}`,
  `    ${refusal.message}`,
  `    remedy: ${refusal.remedy}`,
];

const prices: Record<Reversibility, string> = {
  free: 'nothing to undo',
  're-roll': 'undone by rolling back to the former version',
  'cut-back': 'undone by switching back to the copy kept current',
  'take-out': 'undone by taking the node out again',
  restore: 'undone only from a backup',
  none: 'cannot be undone',
};

function describeStep(step: PlanStep, index: number, { rollback }: Plan): string[] {
  return [
    `${`${index + 1}.`.padEnd(4)}${step.title}`,
    `    step: ${step.id}`,
    ...step.effects.map((effect) => `    - ${effect}`),
    ...(step.gates.length > 0 ? wrapped('    gates: ', step.gates) : []),
    rollback === 'unknown' && step.action.kind === 'replace'
      ? `    reversible: unknown, ${step.action.from} may not start on data that ${step.action.to} has used`
      : `    reversible: ${step.reversibility}, ${prices[step.reversibility]}`,
    ...(step.approval ? ['    waits for an approval'] : []),
  ];
}

function lastWord(plan: Plan): string {
  const waits = plan.steps.filter((s) => s.approval).map((s) => s.id);
  const otherwise =
    plan.rollback === 'unknown'
      ? 'unknown, because the adapter does not declare releases.reversible. Treat the upgrade as irreversible'
      : 'none, every step can be rolled back';
  return [
    `approvals: ${waits.length > 0 ? `before ${waits.join(', ')}; bound to plan ${plan.hash}` : 'none'}`,
    `point of no return: ${plan.pointOfNoReturn ?? otherwise}`,
  ].join('\n');
}

const width = 100;

/** A list that goes on below its first word. */
function wrapped(label: string, words: readonly string[]): string[] {
  const lines: string[] = [];
  let line = label;
  words.forEach((word, i) => {
    const text = i < words.length - 1 ? `${word}, ` : word;
    if (line.trimEnd() !== label.trimEnd() && line.length + text.trimEnd().length > width) {
      lines.push(line.trimEnd());
      line = ' '.repeat(label.length);
    }
    line += text;
  });
  return [...lines, line];
}
