import { scaleLinear } from 'd3-scale';
import { takeoverText } from '../../core/run/view.js';
import { formatCount, formatMs } from '../../core/format.js';
import {
  byManager,
  formatClock,
  formatDuring,
  formatLevels,
  formatLinearizability,
  msBetween,
  switchoverLabels,
  switchStage,
  switchWords,
  wasFenced,
  whyNotMeasured,
} from '../format.js';
import { formatGapOf, formatSwitchover, gapsOf } from '../shards.js';
import type { Summary } from '../summary-schema.js';
import { fact, html, type Markup, ms, table, wrapping } from './markup.js';

export function switchoversSection(summary: Summary): Markup | undefined {
  if (summary.switchovers.length === 0) return undefined;
  return html`<section>
    <h2>${summary.switchovers.length === 1 ? 'Switchover' : 'Switchovers'}</h2>
    ${summary.switchovers.map(
      (h) =>
        html`<article class="card">
          <h3>
            ${formatSwitchover(h, summary)}
            <span class="chip h-${h.result}">${switchoverLabels[h.result]}</span>
          </h3>
          ${switchoverChart(h, summary)}
          <dl>
            ${fact('Epoch', `${h.epochBefore ?? 'unknown'} → ${h.epochAfter ?? 'unknown'}`)}${how(h)}${fact('Write gap', formatGapOf(h) ?? 'not measured')}${h.clientsWaitedMs !== undefined && fact('Client pause', `at most ${h.clientsWaitedMs} ms`)}${h.takeover && fact('Takeover', takeoverText(h.takeover))}
          </dl>
        </article>`,
    )}
  </section>`;
}

const how = (h: Summary['switchovers'][number]): Markup =>
  wasFenced(h)
    ? html`${fact('Old primary fenced at', h.fencePosition ?? 'not fenced')}${fact('Candidate replayed up to', h.candidatePosition ?? 'no candidate selected')}`
    : fact('Method', h.how === 'transfer' ? 'leadership transfer (no node was stopped)' : byManager);

/** One switchover close up: its phases in proportion, the pause in writes below them, and what each took. */
function switchoverChart(h: Summary['switchovers'][number], summary: Summary): Markup {
  const end = h.endedAt ?? summary.asOf;
  const x = scaleLinear()
    .domain([Date.parse(h.startedAt), Math.max(Date.parse(end), Date.parse(h.startedAt) + 1)])
    .range([0, 1000])
    .clamp(true);
  const bar = (from: string, to: string, y: number, height: number): Markup => {
    const start = x(Date.parse(from));
    const wide = Math.max(3, x(Date.parse(to)) - start);
    return html`<rect x="${start.toFixed(1)}" y="${y}" width="${wide.toFixed(1)}" height="${height}" />`;
  };
  // Where the time of the promotion is unknown, the phase before it is drawn up to the end.
  const isUntold = h.result === 'done' && h.promotedAt === undefined;
  const byFence = [
    { name: 'Preparation', kind: 'ready', from: h.startedAt, to: h.fencedAt ?? end },
    {
      name: isUntold
        ? 'Fencing, promotion and final steps'
        : h.promotedAt === undefined
          ? 'Fencing'
          : 'Fencing and promotion',
      kind: 'fenced',
      from: h.fencedAt,
      to: h.promotedAt ?? end,
    },
    { name: 'After promotion', kind: 'promoted', from: h.promotedAt, to: end },
  ];
  const byTransfer = [
    {
      name: isUntold ? 'Transfer and verification' : 'Preparation and transfer',
      kind: 'ready',
      from: h.startedAt,
      to: h.promotedAt ?? end,
    },
    { name: 'Verification', kind: 'promoted', from: h.promotedAt, to: end },
  ];
  const phases = (wasFenced(h) ? byFence : byTransfer).flatMap((p) =>
    p.from === undefined ? [] : [{ ...p, from: p.from }],
  );
  const gap = gapsOf(summary, h.group)
    .filter((g) => Date.parse(g.to) > Date.parse(h.startedAt) && Date.parse(g.from) < Date.parse(end))
    .sort((a, b) => b.ms - a.ms)[0];
  return html`<svg
      class="switchover-chart"
      viewBox="0 0 1000 44"
      preserveAspectRatio="none"
      role="img"
      aria-label="Phases of the switchover from ${h.from}, drawn to scale"
    >
      ${phases.map((p) => html`<g class="p-${p.kind}">${bar(p.from, p.to, 0, 28)}</g>`)}
      ${gap && html`<g class="pause">${bar(gap.from, gap.to, 34, 8)}</g>`}
    </svg>
    <ul class="legend">
      ${phases.map(
        (p) =>
          html`<li><i class="p-${p.kind}"></i>${p.name} <b>${formatMs(msBetween(p.from, p.to))}</b></li>`,
      )}
      ${gap && html`<li><i class="pause"></i>Write gap <b>${Math.round(gap.ms)} ms</b></li>`}
    </ul>`;
}

const stageLabels = {
  reached: 'done',
  cleared: 'preconditions met',
  'not cleared': 'preconditions not met',
} as const;

/** Each version switch: where it stands, who said so, and what was true before it. */
export function switchesSection(summary: Summary): Markup | undefined {
  const { switches } = summary;
  if (switches.length === 0) return undefined;
  return html`<section>
    <h2>${switches.length === 1 ? 'Version switch' : 'Version switches'}</h2>
    ${switches.map((s) => {
      const stage = switchStage(s);
      return html`<article class="card">
        <h3>
          ${formatLevels(s, summary)}
          <span class="chip w-${stage.replace(' ', '-')}">${stageLabels[stage]}</span>
        </h3>
        <dl class="facts">
          ${fact('Method', switchWords[s.how])}
          ${fact('Preconditions met', s.clearedAt === undefined ? 'not yet' : `${formatClock(s.clearedAt)} UTC`)}
          ${fact('Reached on all nodes', s.at === undefined ? 'not observed' : `${formatClock(s.at)} UTC`)}
          ${s.position !== undefined && fact('Log position', s.position)}
          ${fact('Reported by', s.nodesAtLevel.length === 0 ? 'none' : s.nodesAtLevel.join(', '))}
        </dl>
        ${
          s.predicates.length > 0 &&
          table(
            ['Precondition', wrapping('Observed'), 'Time'],
            s.predicates.map((p) => [
              html`<code>${p.name}</code>`,
              html`${p.observed}`,
              html`${formatClock(p.at)}`,
            ]),
          )
        }
      </article>`;
    })}
  </section>`;
}

export function writesSection(summary: Summary): Markup {
  const w = summary.writes;
  if (!w)
    return html`<section>
      <h2>Write probe results</h2>
      <p>Writes were ${whyNotMeasured(summary.measurement)}.</p>
    </section>`;
  return html`<section>
    <h2>Write probe results</h2>
    <dl class="facts">
      ${fact('Acknowledged', formatCount(w.acknowledged))} ${fact('Lost', formatCount(w.lost))}
      ${fact('Outcome unknown', `${formatCount(w.unknown)} (no response)`)}
      ${fact('Rejected but present', formatCount(w.resurrected))}
      ${fact('Longest write gap', spell(w.longestGapMs, w.longestGapDuring, w.longestGapGroup))}
      ${fact('Longest read gap', spell(w.longestReadGapMs, w.longestReadGapDuring, w.longestReadGapGroup))}
      ${fact('Slowest probe write', spell(w.longestWaitMs, w.longestWaitDuring, w.longestWaitGroup))}
      ${fact('Reads', formatCount(w.reads))}
      ${w.linearizability && fact('Linearizable', formatLinearizability(w.linearizability))}
    </dl>
    ${
      w.gaps.length > 0 &&
      table(
        ['Write gap', 'Started', wrapping('When')],
        w.gaps
          .slice(0, 5)
          .map((g) => [
            html`${Math.round(g.ms)} ms`,
            html`${formatClock(g.from)}`,
            html`${formatDuring(g.during, g.group)}`,
          ]),
      )
    }
  </section>`;
}

const spell = (figure: number | null, step: string | null, group?: string): string =>
  figure === null ? ms(figure) : `${ms(figure)} ${formatDuring(step, group)}`;
