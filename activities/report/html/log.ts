import { counted } from '../../../core/format.js';
import { stepName } from '../../../core/plan/step-name.js';
import { formatClock, whyNotMeasured } from '../format.js';
import type { Summary } from '../summary-schema.js';
import { bold, code } from '../blocks.js';
import { type Content, details, html, list, type Markup, section, table } from './markup.js';
import { formatSender, requestsOf } from '../sections/requests.js';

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

export function eventsSection(summary: Summary): Content {
  const { faults } = summary;
  const requests = requestsOf(summary).map((request) => {
    const { at, action, step = '', reason, accepted, note } = request;
    return {
      at,
      Action: html`<b>${action}</b> ${stepName(step)}`,
      Origin: formatSender(request),
      Details: html`${reason}${!accepted && html` <b>request rejected</b>`}${note !== undefined && html` <span class="reason">${note}</span>`}`,
    };
  });
  const injected = faults.map(({ at, kind, during }) => ({
    at,
    Action: bold(kind),
    Origin: 'injected',
    Details: `during ${during}`,
  }));
  const rows = [...requests, ...injected]
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .map(({ at, ...cells }) => ({ Time: formatClock(at), ...cells }));
  const title = faults.length > 0 ? 'Requests and injected faults' : 'Requests';
  return rows.length > 0 && section(title, table(rows, ['Details']));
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
  const { writes, windows, plan, migration, resumeHint } = summary;
  const notes = [
    ...(writes ? probeNotes(writes) : [`Writes were ${whyNotMeasured(summary.measurement)}.`]),
    windows.length === 0 &&
      plan?.kind === 'possible' &&
      'The plan identified no risk of losing acknowledged writes.',
    ...windows.map(({ name, risk }) => html`<b>Acknowledged risk: ${name}.</b> ${risk}`),
    'Timestamps come from several hosts and are subject to clock skew.',
    migration &&
      'A validation compares every row of every replicated table in consistent snapshots of both clusters. Changes made after the last validation were not compared.',
    'The check for lost writes covers only probe writes. Application writes use the same replication mechanism but are not tracked individually.',
  ];
  return html`<section class="limits">
    <h2>How to interpret this report</h2>
    ${list(notes)} ${resumeHint !== '' && html`<p>To continue: <code>${resumeHint}</code></p>`}
  </section>`;
}
