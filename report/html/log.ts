import { stepName } from '../../core/plan/step-name.js';
import { formatClock, whyNotMeasured } from '../format.js';
import type { Summary } from '../summary-schema.js';
import { html, type Markup, table, wrapping } from './markup.js';

/** Everything the run has told, folded away. */
export function logSection({ timeline }: Summary): Markup | undefined {
  if (timeline.length === 0) return undefined;
  return html`<section>
    <details>
      <summary>Event log (${timeline.length} ${timeline.length === 1 ? 'entry' : 'entries'})</summary>
      ${table(
        ['Time', 'Step', wrapping('Event')],
        timeline.map((e) => [
          html`${formatClock(e.at)}`,
          html`<code>${stepName(e.step ?? '')}</code>`,
          html`${e.text}`,
        ]),
      )}
    </details>
  </section>`;
}

export function eventsSection({ decisions, faults }: Summary): Markup | undefined {
  if (decisions.length + faults.length === 0) return undefined;
  const rows = [
    ...decisions.map((d) => ({
      at: d.at,
      cells: [
        html`<b>${d.action}</b> ${stepName(d.step ?? '')}`,
        html`${d.by}`,
        html`${d.reason}${!d.accepted && html` <b>request rejected</b>`}${d.note !== undefined && html` <span class="reason">${d.note}</span>`}`,
      ],
    })),
    ...faults.map((f) => ({
      at: f.at,
      cells: [html`<b>${f.kind}</b>`, html`injected`, html`during ${f.during}`],
    })),
  ].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  return html`<section>
    <h2>Requests${faults.length > 0 && ' and injected faults'}</h2>
    ${table(
      ['Time', 'Action', 'Origin', wrapping('Details')],
      rows.map((r) => [html`${formatClock(r.at)}`, ...r.cells]),
    )}
  </section>`;
}

export function guaranteesSection(summary: Summary): Markup {
  const measured = summary.writes;
  return html`<section class="limits">
    <h2>How to interpret this report</h2>
    <ul>
      ${
        measured
          ? html`<li>
                At the end of the run, rollgate looked up every acknowledged probe write on the
                ${measured.groups ? 'primary of its shard' : 'primary'}. A write counts as lost if it was
                acknowledged but is missing.
              </li>
              <li>
                A write has an unknown outcome if the probe received no response. Such a write may or may not
                have been committed, and applications must handle both cases.
              </li>
              ${
                measured.linearizability &&
                measured.linearizability.verdict !== 'unchecked' &&
                html`<li>
                  Reads and writes are linearizable if each operation appears to take effect atomically
                  between its request and its response. The check covers the entire run, but only the keys
                  that the probe uses.
                </li>`
              }
              <li>
                A write gap is an interval in which no probe write was acknowledged. Gaps were measured from
                the probe host by ${measured.writers}
                ${measured.writers === 1 ? 'writer' : 'writers'}${measured.groups && ', each assigned to one shard'}.
                Applications with different connection and retry settings may see different downtime.
              </li>`
          : html`<li>Writes were ${whyNotMeasured(summary.measurement)}.</li>`
      }
      ${
        summary.windows.length === 0
          ? summary.plan?.kind === 'possible' &&
            html`<li>The plan identified no risk of losing acknowledged writes.</li>`
          : summary.windows.map((w) => html`<li><b>Acknowledged risk: ${w.name}.</b> ${w.risk}</li>`)
      }
      <li>Timestamps come from several hosts and are subject to clock skew.</li>
      ${
        summary.migration &&
        html`<li>
          A validation compares every row of every replicated table in consistent snapshots of both clusters.
          Changes made after the last validation were not compared.
        </li>`
      }
      <li>
        The check for lost writes covers only probe writes. Application writes use the same replication
        mechanism but are not tracked individually.
      </li>
    </ul>
    ${summary.resumeHint !== '' && html`<p>To continue: <code>${summary.resumeHint}</code></p>`}
  </section>`;
}
