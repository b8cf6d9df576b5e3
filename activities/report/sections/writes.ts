import { type Row, type Content, section, paragraph, facts, table } from '../blocks.js';
import { formatCount, counted, duration } from '../../../core/format.js';
import type { Summary } from '../summary-schema.js';
import { whyNotMeasured, formatGap, formatClock, formatDuring } from '../format.js';

export const writeCounts = (
  w: Readonly<Record<'acknowledged' | 'lost' | 'unknown' | 'resurrected', number>>,
): Row => ({
  Acknowledged: formatCount(w.acknowledged),
  Lost: formatCount(w.lost),
  'Outcome unknown': `${formatCount(w.unknown)} (no response)`,
  'Rejected but present': formatCount(w.resurrected),
});

export function writesSection({ writes: w, measurement }: Summary): Content {
  if (!w) return section('Write probe results', paragraph(`Writes were ${whyNotMeasured(measurement)}.`));
  const totals = facts({
    ...writeCounts(w),
    'Longest write gap': formatGap(w.longestGapMs, w.longestGapDuring, w.longestGapGroup),
    'Longest read gap': formatGap(w.longestReadGapMs, w.longestReadGapDuring, w.longestReadGapGroup),
    'Slowest probe write': formatGap(w.longestWaitMs, w.longestWaitDuring, w.longestWaitGroup),
    Reads: formatCount(w.reads),
    Linearizable: w.linearizability && formatLinearizability(w.linearizability),
  });
  const gaps = w.gaps.slice(0, 5).map((gap) => ({
    'Write gap': `${Math.round(gap.ms)} ms`,
    Started: formatClock(gap.from),
    When: formatDuring(gap.during, gap.group),
  }));
  const latencies = (w.latency ?? []).map(({ during, acknowledged, meanMs, maxMs }) => ({
    When: formatDuring(during),
    Writes: formatCount(acknowledged),
    'Mean latency': `${meanMs.toFixed(1)} ms`,
    Maximum: `${maxMs} ms`,
  }));
  const rates = Object.entries(w.throughput ?? {}).map(([when, { all, writing, ms }]) => ({
    When: `${duration(Math.round(ms / 1000) * 1000)} ${when} the longest write gap`,
    'Writing transactions/s': formatCount(writing),
    'All transactions/s, with monitoring': formatCount(all),
  }));
  return [
    section('Write probe results', totals, table(gaps, ['When'])),
    section('Application throughput on the primary', table(rates, ['When'])),
    section('Write latency by step', table(latencies, ['When'])),
  ];
}

function formatLinearizability(
  checked: NonNullable<NonNullable<Summary['writes']>['linearizability']>,
): string {
  const reason = checked.reason === undefined ? '' : `: ${checked.reason}`;
  const amount = `${counted(checked.operations, 'operation')} on ${counted(checked.registers, 'register')}`;
  switch (checked.verdict) {
    case 'linearizable':
      return `yes, ${amount}`;
    case 'violated':
      return `VIOLATED, ${amount}${reason}`;
    case 'unchecked':
      return `not checked${reason}`;
  }
}
