import type { PlanLayout } from '../kinds/kind.js';
import { runKinds, allKinds, kindNamed } from '../kinds/registry.js';
import { aligned, counted, joinSections } from '../format.js';
import type { PipelinePlan, Plan, PlanStep, Refusal, Reversibility } from './plan.js';
import type { PipelineSpec } from '../pipeline/spec.js';
import { stepName } from './step-name.js';
import { textTable } from '../run/view-block.js';
import { serviceName } from '../service-name.js';

interface DescribeOptions {
  /** Include each step's actions, gates and rollback method, and the routine notes. */
  readonly verbose?: boolean | undefined;
}

/** By default, the plan of a three-node cluster fits on one screen. */
export const describePlan = (
  plan: Plan,
  layout: PlanLayout = inferLayout(plan),
  { verbose = false }: DescribeOptions = {},
): string => joinSections([...sectionsOf(plan, layout, verbose), verboseHint(plan.kind, verbose)]);

export function describePipelinePlan(
  { kind, hash, stages, pointOfNoReturn }: PipelinePlan,
  { verbose = false, onFailure }: DescribeOptions & Partial<Pick<PipelineSpec, 'onFailure'>> = {},
): string {
  const rollbacks = [
    ...stages.flatMap(({ name, rollback }) => (rollback === undefined ? [] : `${name}: ${rollback}`)),
    ...(onFailure === 'stay'
      ? [
          'This pipeline keeps its completed stages. To include them in a rollback, set `onFailure: rollback` in the Pipeline document.',
        ]
      : []),
  ];
  return joinSections([
    [
      `${stages.length}-stage pipeline: ${verdicts[kind]}`,
      `plan ${hash}`,
      ...(pointOfNoReturn
        ? [`Point of no return: ${stepName(pointOfNoReturn.step)} in stage ${pointOfNoReturn.stage}`]
        : []),
    ],
    kind === 'possible' ? field('Rollback', rollbacks) : [],
    ...stages.flatMap(({ name, plan, operation = '' }, i) => [
      [`Stage ${i + 1}: ${name}${i === 0 ? '' : ' (assumes that the earlier stages complete)'}`],
      ...sectionsOf(plan, kindNamed(operation)?.plan ?? inferLayout(plan), verbose),
    ]),
    verboseHint(kind, verbose),
  ]);
}

const sectionsOf = (plan: Plan, layout: PlanLayout, verbose: boolean): string[][] => [
  heading(plan, layout),
  nodeTable(plan, layout),
  ...describeRefusals(plan.refusals),
  ...(verbose ? plan.steps.map((step, i) => describeStep(step, i, plan)) : [stepList(plan)]),
  summary(plan, layout, verbose),
];

const verboseHint = (kind: Plan['kind'], verbose: boolean): string[] =>
  kind === 'possible' && !verbose
    ? ["Use --verbose to see each step's actions, gates and rollback method."]
    : [];

const inferLayout = ({ nodes }: Plan): PlanLayout =>
  allKinds.find(({ plan }) => plan.matches?.(nodes))?.plan ?? runKinds.RollingUpgrade.plan;

const verdicts: Record<Plan['kind'], string> = {
  possible: 'ready to start',
  done: 'nothing to do',
  refused: 'refused (no changes were made)',
};

const verdictOf = ({ kind, refusals }: Plan): string =>
  kind === 'refused' && refusals.every(({ acceptAs }) => acceptAs !== undefined)
    ? 'refused until you fix or acknowledge its risks'
    : verdicts[kind];

const heading = (plan: Plan, { heading: parts, done }: PlanLayout): string[] => [
  `${parts[0]} ${plan.cluster} (${serviceName(plan)})${parts[1]} ${plan.target}: ${verdictOf(plan)}${plan.kind === 'done' ? ` (${done})` : ''}`,
  `plan ${plan.hash}, based on the cluster state at ${plan.observedAt}`,
];

const maxNamesWidth = 40;

/** Adjacent nodes with equal values share a row. Empty columns, and the name of an only group, are omitted. */
function nodeTable({ nodes }: Plan, layout: PlanLayout): string[] {
  const hasGroups = new Set(nodes.map((n) => n.group)).size > 1;
  const columns = layout.columns.filter(([head, cell]) =>
    head === 'group' ? hasGroups : nodes.length === 0 || nodes.some((n) => cell(n) !== ''),
  );
  const rows: string[][] = [];
  for (const node of nodes) {
    const row = columns.map(([, cell]) => cell(node));
    const previous = rows.at(-1);
    const names = `${previous?.[0] ?? ''}, ${node.id}`;
    if (previous?.every((cell, i) => i === 0 || cell === row[i]) && names.length <= maxNamesWidth)
      previous[0] = names;
    else rows.push(row);
  }
  return textTable(
    columns.map(([head]) => head),
    rows,
  ).map(({ text }) => text);
}

/** Failed checks with the same code and fix share a section. It is not wrapped, so that its commands can be copied. */
function describeRefusals(refusals: readonly Refusal[]): string[][] {
  return refusals.flatMap((refusal) => {
    const { code, remedy } = refusal;
    const alike = refusals.filter((other) => other.code === code && other.remedy === remedy);
    if (alike[0] !== refusal) return [];
    const nodes = [...new Set(alike.flatMap(({ node }) => node ?? []))];
    const messages = new Set(alike.map(({ message }) => message));
    const isAmbiguous = nodes.length > 1 && messages.size > 1;
    const lines = isAmbiguous ? alike.map(messageWithNode) : [...messages];
    return [
      [
        `Failed check: ${code}${nodes.length === 0 ? '' : ` (${nodes.join(', ')})`}`,
        ...[...lines, `Fix: ${remedy}`].map((text) => `    ${text}`),
      ],
    ];
  });
}

export const messageWithNode = ({ node, message }: Refusal): string =>
  node === undefined || message.includes(node) ? message : `${node}: ${message}`;

const stepList = ({ steps }: Plan): string[] =>
  aligned(steps.map((step, i) => [`${i + 1}.`, stepName(step.id), step.title]));

export const rollbackMethods: Record<Reversibility, string> = {
  free: 'cleanup only',
  're-roll': 'repeat the procedure in reverse',
  'cut-back': 'switch back to the original copy, which is kept up to date',
  'take-out': 'remove the node from the cluster',
  restore: 'only by restoring a backup',
  none: 'not possible',
};

function describeStep(step: PlanStep, index: number, { rollback }: Plan): string[] {
  return [
    `${`${index + 1}.`.padEnd(4)}${step.title}`,
    `    Step: ${stepName(step.id)}${step.approval ? ' (requires approval)' : ''}`,
    ...step.effects.flatMap((effect) => wrapped('    - ', effect)),
    ...(step.gates.length > 0 ? wrapped('    Gates: ', step.gates.join(', ')) : []),
    rollback === 'unknown' && step.action.kind === 'replace'
      ? `    Rollback: unknown; ${step.action.from} might not start on data written by ${step.action.to}`
      : `    Rollback: ${rollbackMethods[step.reversibility]}`,
  ];
}

function summary(plan: Plan, layout: PlanLayout, verbose: boolean): string[] {
  const risks = plan.windows.map((w) => `${w.name}: ${verbose ? w.risk : abridged(w.risk)}`);
  const notes = plan.notes
    .filter((note) => verbose || plan.routineNotes?.includes(note) !== true)
    .map((note) => field('Note', [note]));
  if (plan.kind !== 'possible')
    return [
      ...field('Acknowledged risks', risks),
      ...(verbose || plan.kind === 'done' ? notes.flat() : leadingNotes(notes)),
    ];
  const approvals = plan.steps.filter((s) => s.approval).map((s) => stepName(s.id));
  return [
    ...field('Client impact', plan.clientImpact ? [plan.clientImpact.join(' ')] : []),
    ...field('Acknowledged risks', risks.length > 0 ? risks : ['none']),
    ...field('Approvals', [
      approvals.length > 0 ? `required before ${approvals.join(', ')}` : 'none required',
    ]),
    ...field('Point of no return', [pointOfNoReturn(plan, layout)]),
    ...(plan.safety?.unverified ?? []).flatMap((entry) => field('Not verified', [entry])),
    ...notes.flat(),
  ];
}

const maxNoteLines = 12;

/** Limits the notes of a refused plan, so that they do not push its failed checks off the screen. */
function leadingNotes(notes: readonly string[][]): string[] {
  const shown = notes.filter((_, i) => notes.slice(0, i + 1).flat().length <= maxNoteLines);
  const omitted = notes.length - shown.length;
  return [
    ...shown.flat(),
    ...(omitted > 0 ? [`Use --verbose to see ${counted(omitted, 'more note')}.`] : []),
  ];
}

/**
 * Shortens a risk that repeats its explanation for many nodes or objects. The failed check showed it in full.
 */
const abridged = (risk: string): string =>
  risk.length <= 200 ? risk : `${risk.slice(0, 180).replace(/\s+\S*$/, '')} … (see --verbose)`;

function pointOfNoReturn(plan: Plan, layout: PlanLayout): string {
  if (plan.pointOfNoReturn !== undefined) return stepName(plan.pointOfNoReturn);
  return plan.rollback === 'unknown'
    ? 'unknown, because the adapter does not declare releases.reversible. Treat the upgrade as irreversible.'
    : (layout.rollback ?? 'none; every step can be rolled back');
}

const field = (label: string, values: readonly string[]): string[] =>
  values.flatMap((value, i) => wrapped((i === 0 ? `${label}:` : '').padEnd(20), value));

const width = 100;

/** A command in backticks stays on one line. */
function wrapped(prefix: string, text: string): string[] {
  const lines: string[] = [];
  for (const word of text.match(/(?:`[^`]*`|\S)+/g) ?? []) {
    const last = lines.at(-1);
    if (last === undefined) lines.push(prefix + word);
    else if (last.length + 1 + word.length > width) lines.push(' '.repeat(prefix.length) + word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}
