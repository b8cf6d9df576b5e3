import { formatClock, whyNotMeasured } from '../format.js';
import type { Summary } from '../summary-schema.js';
import { html, type Markup, table } from './markup.js';

/** Everything the run has told, folded away. */
export function logSection({ timeline }: Summary): Markup | undefined {
  if (timeline.length === 0) return undefined;
  return html`<section>
    <details>
      <summary>Log, ${timeline.length} ${timeline.length === 1 ? 'entry' : 'entries'}</summary>
      ${table(
        ['at', 'step', 'event'],
        timeline.map((e) => [
          html`${formatClock(e.at)}`,
          html`<code>${e.step ?? ''}</code>`,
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
        html`<b>${d.action}</b> ${d.step ?? ''}`,
        html`${d.by}`,
        html`${d.reason}${!d.accepted && html` <b>not accepted</b>`}${d.note !== undefined && html` <span class="reason">${d.note}</span>`}`,
      ],
    })),
    ...faults.map((f) => ({
      at: f.at,
      cells: [html`<b>${f.kind}</b>`, html`injected`, html`during ${f.during}`],
    })),
  ].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  return html`<section>
    <h2>Decisions${faults.length > 0 && ' and faults'}</h2>
    ${table(
      ['at', 'what', 'by', 'why'],
      rows.map((r) => [html`${formatClock(r.at)}`, ...r.cells]),
    )}
  </section>`;
}

export function guaranteesSection(summary: Summary): Markup {
  const measured = summary.writes;
  return html`<section class="limits">
    <h2>What this says, and what it does not</h2>
    <ul>
      ${
        measured
          ? html`<li>
                Every write that a probe client had acknowledged was looked for at the end, in the
                ${measured.groups ? 'primary of its shard' : html`cluster's primary`}. Lost means acknowledged
                and not there.
              </li>
              <li>
                Unknown writes were sent and never answered. They may be there or not; an application must be
                ready for both.
              </li>
              ${
                measured.linearizability &&
                measured.linearizability.verdict !== 'unchecked' &&
                html`<li>
                  Linearizable means that one order of all writes and reads of the probe, each between its
                  call and its answer, explains every value that was read. It was checked over the whole run,
                  for the probe's own registers.
                </li>`
              }
              <li>
                Gaps are what ${measured.writers} ${measured.writers === 1 ? 'client' : 'clients'} saw from
                the host of the probe${measured.groups && ', each keeping to one shard'}. Yours may connect
                and retry otherwise.
              </li>`
          : html`<li>Writes were ${whyNotMeasured(summary.measurement)}.</li>`
      }
      ${
        summary.windows.length === 0
          ? summary.plan?.kind === 'possible' &&
            html`<li>The plan opened no window in which an acknowledged write could be lost.</li>`
          : summary.windows.map((w) => html`<li><b>Accepted by the spec: ${w.name}.</b> ${w.risk}</li>`)
      }
      <li>
        Times come from the clocks of the hosts that acted; between hosts they agree as well as those clocks
        do.
      </li>
      ${
        summary.migration &&
        html`<li>
          A cut compares every row of every table at one position. What was written after the last one was
          carried over by replication and was not compared.
        </li>`
      }
      <li>
        Only what the probe wrote is read back. The data of applications is the system's own affair, in the
        same log.
      </li>
    </ul>
    ${summary.resumeHint !== '' && html`<p>To go on: <code>${summary.resumeHint}</code></p>`}
  </section>`;
}
