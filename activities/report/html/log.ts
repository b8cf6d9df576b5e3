import { counted } from '../../../core/format.js';
import { stepName } from '../../../core/plan/step-name.js';
import { formatClock, whyNotMeasured } from '../format.js';
import type { Summary } from '../summary-schema.js';
import { code, type Content, list, section, table } from '../blocks.js';
import { details, html, type Markup } from './markup.js';
import { presentationOf } from '../kinds/registry.js';
import { rollbackMethods } from '../../../core/plan/describe.js';

export function logSection({ timeline }: Summary): Markup | undefined {
  if (timeline.length === 0) return undefined;
  const rows = timeline.map((event) => ({
    Time: formatClock(event.at),
    Step: code(stepName(event.step ?? '')),
    Event: event.text,
  }));
  const title = `Event log (${counted(rows.length, 'entry', 'entries')})`;
  return html`<section>${details(title, table(rows, ['Event']))}</section>`;
}

const probeNotes = ({ groups, linearizability, writers }: NonNullable<Summary['writes']>): Content[] => [
  `At the end of the run, rollgate looked up every acknowledged probe write on the ${groups ? 'primary of its shard' : 'primary'}. A write counts as lost if it was acknowledged but is missing.`,
  'A write has an unknown outcome if the probe received no response. Such a write may or may not have been committed, and applications must handle both cases.',
  linearizability &&
    linearizability.verdict !== 'unchecked' &&
    'Reads and writes are linearizable if each operation appears to take effect atomically between its request and its response. The check covers the entire run, but only the keys that the probe uses.',
  `A write gap is an interval in which no probe write was acknowledged. Gaps were measured from the probe host by ${counted(writers, 'writer')}${groups ? ', each assigned to one shard' : ''}. Applications with different connection and retry settings may see different downtime.`,
];

export function guaranteesSection(summary: Summary): Markup {
  const { writes, windows, plan } = summary;
  const notes = [
    ...(writes ? probeNotes(writes) : [`Writes were ${whyNotMeasured(summary.measurement)}.`]),
    windows.length === 0 &&
      plan?.kind === 'possible' &&
      'The plan identified no risk of losing acknowledged writes.',
    'Timestamps come from several hosts and are subject to clock skew.',
    presentationOf(summary).caveat,
    'The check for lost writes covers only probe writes. Application writes use the same replication mechanism but are not tracked individually.',
  ];
  return html`<section class="limits">
    <h2>How to interpret this report</h2>
    ${list(notes)}
  </section>`;
}

export function planSection(summary: Summary): Content {
  const { plan, steps } = summary;
  const { impliedSteps = [] } = presentationOf(summary);
  if (!plan) return undefined;
  const resultOf = (id: string): string => {
    // A step that an operator repeats gets a numeric suffix, as in `observe/2`.
    const attempts = steps.filter(
      (s) => s.id === id || (/^\/\d+$/.test(s.id.slice(id.length)) && s.id.startsWith(id)),
    );
    const last = attempts.at(-1);
    if (impliedSteps.includes(id)) return 'done';
    if (!last) return '';
    return `${last.result ?? 'in progress'}${attempts.length > 1 ? `, ${attempts.length} attempts` : ''}`;
  };
  const rows = plan.steps.map((step) => ({
    Step: code(stepName(step.id)),
    Description: step.title,
    Rollback: [
      rollbackMethods[step.reversibility],
      step.id === plan.pointOfNoReturn && ' (point of no return)',
    ],
    Approval: step.approval && 'required',
    Result: resultOf(step.id),
  }));
  return section(
    html`Plan <code>${plan.hash}</code>`,
    table(rows, ['Description', 'Rollback']),
    list(plan.refusals.map((r) => html`<b>${r.code}</b> ${r.message} <br />${r.remedy}`)),
    list(plan.notes),
  );
}
