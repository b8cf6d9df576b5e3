import { indexesText } from '../../core/kinds/major-upgrade/view.js';
import { counted, formatBytes, formatCount, formatMs } from '../../core/format.js';
import { formatClock, msBetween, sideLabel } from '../format.js';
import {
  differenceWords,
  evidenceOf,
  formatCell,
  formatEquality,
  formatKey,
  formatLossWindow,
  formatMove,
  moveWords,
  phaseSpans,
} from '../migration-text.js';
import type { Summary } from '../summary-schema.js';
import { fact, html, type Markup, table, wrapping } from './markup.js';

type Migration = NonNullable<Summary['migration']>;

/** Where a storage migration stands, what was compared, what each move of the writes cost, and what differs. */
export function migrationSection(summary: Summary): Markup | undefined {
  const { migration, run, asOf } = summary;
  if (!migration) return undefined;
  const { phase, authority, source, destination, copy, standby, cuts, switches } = migration;
  const spans = phaseSpans(migration, run.endedAt ?? asOf);
  const lost = formatLossWindow(migration);
  const evidence = evidenceOf(summary).map(([scope, statement]) => [
    html`<b>${scope}</b>`,
    html`${statement}`,
  ]);
  return html`${
      evidence.length > 0 &&
      html`<section>
        <h2>Evidence</h2>
        ${table(['Scope', wrapping('Finding')], evidence)}
      </section>`
    }
    <section>
      <h2>Major upgrade</h2>
      <dl class="facts">
        ${fact('Phase', phase)} ${fact('Active cluster', `${migration[authority]} (${sideLabel(authority)})`)}
        ${fact('Source', source)}
        ${fact('Target', destination)}${copy && fact('Copied', copied(copy))}${standby && fact('Seeded from', `physical standby on ${standby.node}`)}${standby?.indexes && fact('Indexes', indexesText(standby.indexes))}
      </dl>
      ${lost !== undefined && html`<p><b>Target lost:</b> ${lost}.</p>`}
      ${table(
        ['Phase', 'Started', 'Duration'],
        spans.map(({ phase: name, from, to }) => [
          html`<span class="chip m-${name}">${name}</span>`,
          html`${formatClock(from)}`,
          html`${to === undefined ? '' : formatMs(msBetween(from, to))}`,
        ]),
      )}
    </section>
    ${cuts.length > 0 && cutsSection(cuts)} ${switches.length > 0 && movesSection(migration)}
    ${differencesSection(cuts)}`;
}

function copied({ rows, bytes, ms, ranges, done }: NonNullable<Migration['copy']>): string {
  const amount = `${counted(rows, 'row')}, ${formatBytes(bytes)}`;
  return ms === undefined ? `${amount} so far, ${done} of ${ranges} chunks` : `${amount} in ${formatMs(ms)}`;
}

const cutsSection = (cuts: Migration['cuts']): Markup =>
  html`<section>
    <h2>Validations</h2>
    <p class="meta">
      Each validation compares every replicated row on the source and the target, using consistent snapshots.
    </p>
    ${table(
      ['Validation', 'Result', 'Rows', 'Tables', 'Position', 'Write pause', 'Started', 'Duration'],
      cuts.map((c) => [
        html`<b>${c.name}</b>`,
        html`<span class="chip v-${c.mismatches === 0 ? 'pass' : 'hold'}">${formatEquality(c)}</span>`,
        html`${formatCount(c.rows)}`,
        html`${formatCount(c.tables)}`,
        html`<code>${c.position}</code>`,
        html`${formatMs(c.writePauseMs)}`,
        html`${formatClock(c.at)}`,
        html`${formatMs(msBetween(c.at, c.endedAt))}`,
      ]),
    )}
  </section>`;

const movesSection = (migration: Migration): Markup =>
  html`<section>
    <h2>Cutovers and rollbacks</h2>
    ${table(
      [
        'Direction',
        'Result',
        'Write pause',
        'Probe write gap',
        'Writes resumed',
        'Final position',
        'Validation',
      ],
      migration.switches.map((s) => [
        html`<b>${formatMove(s, migration)}</b>`,
        html`<span class="chip h-${s.result === 'undone' ? 'restored' : s.result}"
          >${moveWords[s.result]}</span
        >`,
        html`${gap(s.writeGapMs)}`,
        html`${gap(s.measuredGapMs)}`,
        html`${s.openedAt === undefined ? '' : formatClock(s.openedAt)}`,
        html`${s.position !== undefined && html`<code>${s.position}</code>`}`,
        html`<code>${s.validation}</code>`,
      ]),
    )}
    <p class="meta">
      The write pause starts when writes are blocked on one cluster and ends when the other cluster accepts
      writes. The probe write gap is the longest interval between two acknowledged probe writes during the
      operation, including the time to reconnect.
    </p>
  </section>`;

const gap = (figure: number | undefined): string =>
  figure === undefined ? 'not measured' : `${Math.round(figure)} ms`;

function differencesSection(cuts: Migration['cuts']): Markup | undefined {
  const found = cuts.filter((c) => c.mismatches > 0);
  if (found.length === 0) return undefined;
  return html`<section>
    <h2>Data differences</h2>
    ${found.map(
      (cut) =>
        html`<article class="card">
          <h3>${cut.name} <span class="chip v-hold">${formatEquality(cut)}</span></h3>
          <ul>
            ${cut.differing.map(
              ({ table: name, rows }) =>
                html`<li>
                  <code>${name}</code>: ${counted(rows.source, 'row')} on the source,
                  ${formatCount(rows.destination)} on the target
                </li>`,
            )}
          </ul>
          ${
            cut.differences.length > 0 &&
            table(
              [
                'Table',
                wrapping('Row'),
                'Difference',
                'Column',
                wrapping('Source value'),
                wrapping('Target value'),
              ],
              cut.differences.flatMap(differenceRows),
            )
          }
        </article>`,
    )}
  </section>`;
}

/** A line for each column; one that is missing or extra has none. */
function differenceRows(d: Migration['cuts'][number]['differences'][number]): Markup[][] {
  const row = [
    html`<code>${d.table}</code>`,
    html`<code>${formatKey(d.key)}</code>`,
    html`${differenceWords[d.kind]}`,
  ];
  const same = row.map(() => html``);
  if (d.columns.length === 0) return [[...row, ...same]];
  return d.columns.map((c, i) => [
    ...(i === 0 ? row : same),
    ...[c.name, formatCell(c.source), formatCell(c.destination)].map((text) => html`<code>${text}</code>`),
  ]);
}

/** Where a formation stands, what it has reached and when, and what its seed came from. */
export function formationSection(summary: Summary): Markup | undefined {
  const { seed, stages = [], mode, checkpoint, checkpoints = [], snapshot, keptStandalone, run } = summary;
  if (seed === undefined) return undefined;
  return html`<section>
    <h2>Cluster formation</h2>
    <dl class="facts">
      ${fact('Seed node', seed)} ${fact('Mode', mode ?? 'unknown')}
      ${fact('Checkpoint', checkpoint ?? 'none')} ${fact('Requested stages', stages.join(', '))}
      ${snapshot && fact('Snapshot', `${snapshot.content}, ${formatBytes(snapshot.bytes)}`)}
      ${snapshot && fact('Content hash', snapshot.hash)}
    </dl>
    ${
      checkpoints.length > 0 &&
      table(
        ['Checkpoint', 'Time', 'Duration'],
        checkpoints.map((c, i) => [
          html`<code>${c.name}</code>`,
          html`${formatClock(c.at)}`,
          html`${formatMs(msBetween(checkpoints[i - 1]?.at ?? run.startedAt, c.at))}`,
        ]),
      )
    }${snapshot && html`<p class="meta">Snapshot SHA-256: <code>${snapshot.sha256}</code></p>`}${
      keptStandalone !== undefined &&
      html`<p class="meta">
        The original data of the standalone node is kept at <code>${keptStandalone}</code>.
      </p>`
    }
  </section>`;
}
