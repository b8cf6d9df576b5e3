import { formatBytes } from '../../../core/format.js';
import { describeLeftUndone, describeChange } from '../../../core/run/wording.js';
import { formatClock, formatValue, verdictLabels } from '../format.js';
import type { Summary } from '../summary-schema.js';
import { bold, chip, code, caption, type Content, section, table, paragraph, callout } from '../blocks.js';

export function gatesSection(gates: Summary['gates']): Content {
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
  return section('Gates', caption(explanation), table(rows, ['Observed', 'Required']));
}

export function overridesSection({ borrowed, leftUndone, run }: Summary): Content {
  const isCleanedUp = run.outcome !== 'running' && leftUndone.length === 0;
  const emptyText = isCleanedUp
    ? 'None. Any settings that the run changed temporarily have been restored.'
    : 'No temporary changes are in effect.';
  const rows = borrowed.map(({ id, name, node, value, formerValue, giveBack }) => ({
    Name: [bold(name), describeChange(id)?.includes(name) === false && [' (', describeChange(id), ')']],
    Node: node,
    'Current value': code(formatValue(value)),
    'Original value': formerValue === undefined ? 'not set' : code(formatValue(formerValue)),
    'How to restore': giveBack,
  }));
  const actions = leftUndone.flatMap(({ what, error, command }) => [
    [bold(describeLeftUndone(what)), error && `: ${error}`],
    `Fix: ${command}`,
  ]);
  return [
    section('Temporary changes', table(rows, ['Original value', 'How to restore']) ?? paragraph(emptyText)),
    callout('failure-box', 'Action required', ...actions),
  ];
}

export function backupsSection({ backups }: Summary): Content {
  if (backups.length === 0) return undefined;
  const verification = backups.some((backup) => backup.restored === false)
    ? 'The adapter created these backups. No test restore was performed.'
    : 'Each backup was restored to a temporary directory and verified before the run continued.';
  const rows = backups.map((backup) => ({
    Backup: { ...bold(backup.name), note: backup.restored === false ? 'RESTORE NOT TESTED' : undefined },
    Contents: backup.content,
    Size: formatBytes(backup.bytes),
    File: code(backup.path),
    'SHA-256': code(backup.sha256),
    Time: formatClock(backup.at),
  }));
  return section('Backups', paragraph(verification), table(rows, ['Contents', 'File', 'SHA-256']));
}
