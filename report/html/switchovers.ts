import { formatCount, plural } from '../../core/format.js';
import { takeoverText } from '../../core/run/view.js';
import {
  byManager,
  formatClock,
  formatDuring,
  formatElapsed,
  formatLevels,
  formatLinearizability,
  switchoverLabels,
  switchWords,
  wasFenced,
  whyNotMeasured,
} from '../format.js';
import { formatGapOf, formatSwitchover, gapsOf } from '../shards.js';
import type { Summary } from '../summary-schema.js';
import { chip, code, type StyledText } from '../table.js';
import { card, type Content, facts, html, list, type Markup, ms, section, table } from './markup.js';
import { extent, rect, stripChart, stripScale, svgGroup, swatch } from './svg.js';

export function switchoversSection(summary: Summary): Content {
  const cards = summary.switchovers.map((h) => {
    const isFenced = wasFenced(h);
    const values = {
      Epoch: `${h.epochBefore ?? 'unknown'} → ${h.epochAfter ?? 'unknown'}`,
      'Old primary fenced at': isFenced && (h.fencePosition ?? 'not fenced'),
      'Candidate replayed up to': isFenced && (h.candidatePosition ?? 'no candidate selected'),
      Method: !isFenced && (h.how === 'transfer' ? 'leadership transfer (no node was stopped)' : byManager),
      'Write gap': formatGapOf(h) ?? 'not measured',
      'Client pause': h.clientsWaitedMs !== undefined && `at most ${h.clientsWaitedMs} ms`,
      Takeover: h.takeover && takeoverText(h.takeover),
    };
    const result = chip(`h-${h.result}`, switchoverLabels[h.result]);
    return card(formatSwitchover(h, summary), result, switchoverChart(h, summary), facts(values, ''));
  });
  return cards.length > 0 && section(plural(cards.length, 'Switchover'), cards);
}

/** Draws the phases of a switchover to scale, with the write gap below them. */
function switchoverChart(h: Summary['switchovers'][number], summary: Summary): Content {
  const end = h.endedAt ?? summary.asOf;
  const x = stripScale(h.startedAt, end);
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
  const bars = phases.map((p) => svgGroup(`p-${p.kind}`, rect({ ...extent(x, p, 3), y: 0, height: 28 })));
  const legend = phases.map((p) =>
    swatch(`p-${p.kind}`, html`${p.name} <b>${formatElapsed(p.from, p.to)}</b>`),
  );
  if (gap) {
    bars.push(svgGroup('pause', rect({ ...extent(x, gap, 3), y: 34, height: 8 })));
    legend.push(swatch('pause', html`Write gap <b>${Math.round(gap.ms)} ms</b>`));
  }
  const label = `Phases of the switchover from ${h.from}, drawn to scale`;
  return [stripChart('switchover-chart', label, 44, bars), list(legend, 'legend')];
}

function switchStatus({ at, clearedAt }: Summary['switches'][number]): StyledText {
  if (at !== undefined) return chip('w-reached', 'done');
  return clearedAt === undefined ? chip('', 'preconditions not met') : chip('w-cleared', 'preconditions met');
}

/** Shows the status and the preconditions of each version switch. */
export function switchesSection(summary: Summary): Content {
  const cards = summary.switches.map((s) => {
    const overview = facts({
      Method: switchWords[s.how],
      'Preconditions met': s.clearedAt === undefined ? 'not yet' : `${formatClock(s.clearedAt)} UTC`,
      'Reached on all nodes': s.at === undefined ? 'not observed' : `${formatClock(s.at)} UTC`,
      'Log position': s.position,
      'Reported by': s.nodesAtLevel.length === 0 ? 'none' : s.nodesAtLevel.join(', '),
    });
    const rows = s.predicates.map(({ name, observed, at }) => ({
      Precondition: code(name),
      Observed: observed,
      Time: formatClock(at),
    }));
    return card(formatLevels(s, summary), switchStatus(s), overview, table(rows, ['Observed']));
  });
  return cards.length > 0 && section(plural(cards.length, 'Version switch', 'Version switches'), cards);
}

export function writesSection({ writes: w, measurement }: Summary): Markup {
  if (!w) return section('Write probe results', html`<p>Writes were ${whyNotMeasured(measurement)}.</p>`);
  const totals = facts({
    Acknowledged: formatCount(w.acknowledged),
    Lost: formatCount(w.lost),
    'Outcome unknown': `${formatCount(w.unknown)} (no response)`,
    'Rejected but present': formatCount(w.resurrected),
    'Longest write gap': spell(w.longestGapMs, w.longestGapDuring, w.longestGapGroup),
    'Longest read gap': spell(w.longestReadGapMs, w.longestReadGapDuring, w.longestReadGapGroup),
    'Slowest probe write': spell(w.longestWaitMs, w.longestWaitDuring, w.longestWaitGroup),
    Reads: formatCount(w.reads),
    Linearizable: w.linearizability && formatLinearizability(w.linearizability),
  });
  const gaps = w.gaps
    .slice(0, 5)
    .map((gap) => ({
      'Write gap': `${Math.round(gap.ms)} ms`,
      Started: formatClock(gap.from),
      When: formatDuring(gap.during, gap.group),
    }));
  return section('Write probe results', totals, table(gaps, ['When']));
}

const spell = (figure: number | null, step: string | null, group?: string): string =>
  figure === null ? ms(figure) : `${ms(figure)} ${formatDuring(step, group)}`;
