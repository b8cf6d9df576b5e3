import { formatBytes } from '../../../core/format.js';
import { stepName } from '../../../core/plan/step-name.js';
import { describeLeftUndone } from '../../../core/run/wording.js';
import { formatClock, formatValue, verdictLabels } from '../format.js';
import { nodeTable, shardTable } from './nodes.js';
import type { Summary } from '../summary-schema.js';
import { bold, chip, code } from '../blocks.js';
import { caption, type Content, element, html, list, type Markup, section, table } from '../html/markup.js';

/* A section that returns `false` or `undefined` is omitted from the page. */

export const nodesSection = (summary: Summary): Content =>
  summary.nodes.length > 0 && section('Nodes', table(nodeTable(summary), ['Status']));

export function shardsSection(summary: Summary): Content {
  const explanation =
    'The probe uses separate writers and a separate reader for each shard, so gaps are measured per shard.';
  return summary.writes?.groups && section('Shards', caption(explanation), table(shardTable(summary)));
}

export function gatesSection({ gates }: Summary): Content {
  const order = { hold: 0, unknown: 1, pass: 2 };
  const sorted = gates.toSorted((a, b) => order[a.verdict] - order[b.verdict]);
  const rows = sorted.map((gate) => ({
    Gate: code(gate.name),
    Node: gate.node,
    Result: chip(`v-${gate.verdict}`, verdictLabels[gate.verdict]),
    Observed: gate.observed,
    Required: gate.required,
    Time: formatClock(gate.at),
  }));
  const explanation =
    'A gate is a health condition that must pass before or after a step. The table shows the latest result of each gate. A gate never passes on missing or stale data.';
  return rows.length > 0 && section('Gates', caption(explanation), table(rows, ['Observed', 'Required']));
}

const rollbackMethods = {
  free: 'cleanup only',
  're-roll': 'reverse the step',
  'cut-back': 'switch back to the original copy',
  'take-out': 'remove the new node',
  restore: 'restore from a backup',
  none: 'not possible',
} as const;

export function planSection({ plan, steps, migration }: Summary): Markup | undefined {
  if (!plan) return undefined;
  const resultOf = (id: string): string => {
    // A step that an operator repeats gets a numeric suffix, as in `observe/2`.
    const attempts = steps.filter(
      (s) => s.id === id || (/^\/\d+$/.test(s.id.slice(id.length)) && s.id.startsWith(id)),
    );
    const last = attempts.at(-1);
    // Finalizing a major upgrade is part of the observation step and has no record of its own.
    if (id === 'accept' && migration?.phase === 'accepted') return 'done';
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

export function overridesSection({ borrowed, leftUndone, run }: Summary): Markup {
  const isCleanedUp = run.outcome !== 'running' && leftUndone.length === 0;
  const emptyText = isCleanedUp
    ? 'None. Any settings that the run changed temporarily have been restored.'
    : 'No temporary changes are in effect.';
  const rows = borrowed.map(({ name, node, value, formerValue, giveBack }) => ({
    Name: bold(name),
    Node: node,
    'Current value': code(formatValue(value)),
    'Original value': formerValue === undefined ? 'not set' : code(formatValue(formerValue)),
    'How to restore': giveBack,
  }));
  const actions = leftUndone.map(
    ({ what, error, command }) =>
      html`<b>${describeLeftUndone(what)}</b>${error !== '' && `: ${error}`}<br />Fix: ${command}`,
  );
  return section(
    'Temporary changes',
    table(rows, ['Original value', 'How to restore']) ?? html`<p>${emptyText}</p>`,
    actions.length > 0 &&
      element('div', { class: 'failure-box' }, html`<h3>Action required</h3>`, list(actions)),
  );
}

export function backupsSection({ backups }: Summary): Content {
  if (backups.length === 0) return undefined;
  const verification = backups.some((backup) => backup.restored === false)
    ? 'The adapter created these backups. No test restore was performed.'
    : 'Each backup was restored to a temporary directory and verified before the run continued.';
  const rows = backups.map((backup) => ({
    Backup: bold(backup.name),
    Contents: backup.content,
    Size: formatBytes(backup.bytes),
    'File and SHA-256': html`<code>${backup.path}</code><br /><code class="reason">${backup.sha256}</code>`,
    Time: formatClock(backup.at),
  }));
  return section('Backups', caption(verification), table(rows, ['Contents', 'File and SHA-256']));
}
