import { formatCount, plural } from '../../../core/format.js';
import { takeoverText } from '../../../core/run/takeover.js';
import {
  managedSwitchoverLabel,
  formatClock,
  formatDuring,
  formatElapsed,
  formatLevels,
  formatLinearizability,
  switchoverLabels,
  switchMethodLabels,
  wasFenced,
  whyNotMeasured,
} from '../format.js';
import { formatSwitchoverGap, formatSwitchover, gapsOf } from '../shards.js';
import type { Summary } from '../summary-schema.js';
import { chip, code, type StyledText } from '../blocks.js';
import { card, type Content, facts, html, list, type Markup, ms, section, table } from '../html/markup.js';
import { extent, rect, stripChart, stripScale, svgGroup, swatch } from '../html/svg.js';

const methods: Readonly<Record<string, string>> = {
  transfer: 'leadership transfer (no node was stopped)',
  election: 'election (the previous leader was stopped)',
};

export function switchoversSection(summary: Summary): Content {
  const cards = summary.switchovers.map((s) => {
    const isFenced = wasFenced(s);
    const values = {
      Epoch: `${s.epochBefore ?? 'unknown'} → ${s.epochAfter ?? 'unknown'}`,
      'Old primary fenced at': isFenced && (s.fencePosition ?? 'not fenced'),
      'Candidate replayed up to': isFenced && (s.candidatePosition ?? 'no candidate selected'),
      Method: !isFenced && (methods[s.how ?? ''] ?? managedSwitchoverLabel),
      'Write gap': formatSwitchoverGap(s) ?? 'not measured',
      'Client pause': s.clientsWaitedMs !== undefined && `at most ${s.clientsWaitedMs} ms`,
      Takeover: s.takeover && takeoverText(s.takeover),
    };
    const result = chip(`h-${s.result}`, switchoverLabels[s.result]);
    return card(formatSwitchover(s, summary), result, switchoverChart(s, summary), facts(values, ''));
  });
  return cards.length > 0 && section(plural(cards.length, 'Switchover'), cards);
}

function switchoverChart(s: Summary['switchovers'][number], summary: Summary): Content {
  const end = s.endedAt ?? summary.asOf;
  const x = stripScale(s.startedAt, end);
  // Where the time of the promotion is unknown, the phase before it is drawn up to the end.
  const lacksPromotionTime = s.result === 'done' && s.promotedAt === undefined;
  const recordedName = s.promotedAt === undefined ? 'Fencing' : 'Fencing and promotion';
  const fencingName = lacksPromotionTime ? 'Fencing, promotion and final steps' : recordedName;
  const transferName = lacksPromotionTime ? 'Transfer and verification' : 'Preparation and transfer';
  const fencePhases = [
    { name: 'Preparation', kind: 'ready', from: s.startedAt, to: s.fencedAt ?? end },
    { name: fencingName, kind: 'fenced', from: s.fencedAt, to: s.promotedAt ?? end },
    { name: 'After promotion', kind: 'promoted', from: s.promotedAt, to: end },
  ];
  const transferPhases = [
    { name: transferName, kind: 'ready', from: s.startedAt, to: s.promotedAt ?? end },
    { name: 'Verification', kind: 'promoted', from: s.promotedAt, to: end },
  ];
  const phases = (wasFenced(s) ? fencePhases : transferPhases).flatMap((p) =>
    p.from === undefined ? [] : [{ ...p, from: p.from }],
  );
  const gap = gapsOf(summary, s.group)
    .filter((g) => Date.parse(g.to) > Date.parse(s.startedAt) && Date.parse(g.from) < Date.parse(end))
    .sort((a, b) => b.ms - a.ms)[0];
  const bars = phases.map((p) => svgGroup(`p-${p.kind}`, rect({ ...extent(x, p, 3), y: 0, height: 28 })));
  const legend = phases.map((p) =>
    swatch(`p-${p.kind}`, html`${p.name} <b>${formatElapsed(p.from, p.to)}</b>`),
  );
  if (gap) {
    bars.push(svgGroup('pause', rect({ ...extent(x, gap, 3), y: 34, height: 8 })));
    legend.push(swatch('pause', html`Write gap <b>${Math.round(gap.ms)} ms</b>`));
  }
  const label = `Phases of the switchover from ${s.from}, drawn to scale`;
  return [stripChart('switchover-chart', label, 44, bars), list(legend, 'legend')];
}

function switchStatus({ at, clearedAt }: Summary['switches'][number]): StyledText {
  if (at !== undefined) return chip('w-reached', 'done');
  return clearedAt === undefined ? chip('', 'preconditions not met') : chip('w-cleared', 'preconditions met');
}

export function switchesSection(summary: Summary): Content {
  const cards = summary.switches.map((s) => {
    const overview = facts({
      Method: switchMethodLabels[s.how],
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
    'Longest write gap': describeGap(w.longestGapMs, w.longestGapDuring, w.longestGapGroup),
    'Longest read gap': describeGap(w.longestReadGapMs, w.longestReadGapDuring, w.longestReadGapGroup),
    'Slowest probe write': describeGap(w.longestWaitMs, w.longestWaitDuring, w.longestWaitGroup),
    Reads: formatCount(w.reads),
    Linearizable: w.linearizability && formatLinearizability(w.linearizability),
  });
  const gaps = w.gaps.slice(0, 5).map((gap) => ({
    'Write gap': `${Math.round(gap.ms)} ms`,
    Started: formatClock(gap.from),
    When: formatDuring(gap.during, gap.group),
  }));
  return section('Write probe results', totals, table(gaps, ['When']));
}

const describeGap = (figure: number | null, step: string | null, group?: string): string =>
  figure === null ? ms(figure) : `${ms(figure)} ${formatDuring(step, group)}`;
