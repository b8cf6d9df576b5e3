import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunState } from '../../../core/index.js';
import { withTemporal } from '../stage.js';
import { renderSvg, asText, countSequential, rowsOf, type Span, type TimeRange } from './spans.js';

/** The margin shown before and after the switchover. */
const marginMs = 10;
/** Spans that outlast the switchover by this much, such as the probe and open shells, are omitted. */
const outlastsMs = 5000;

export async function traceRun(run: () => Promise<RunState>): Promise<{ state: RunState; spans: Span[] }> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const file = join(directory, 'trace.ndjson');
  process.env['ROLLGATE_TRACE'] = file;
  try {
    const state = await run();
    const lines = readFileSync(file, 'utf8').trim().split('\n');
    return { state, spans: lines.map((line) => JSON.parse(line) as Span) };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/**
 * Returns a benchmark that traces one run. It prints a timeline of the requests, processes and waits in the
 * switchover, followed by a timeline of all activities.
 */
export const benchTrace = (title: string, run: () => Promise<RunState>) => async (): Promise<void> => {
  const { state, spans } = await traceRun(() => withTemporal(run));
  printTimelines(title, state, spans);
};

function printTimelines(title: string, { writes, spec, nodes }: RunState, spans: readonly Span[]): void {
  const ids = new Map(spec.cluster.nodes.map(({ id, address }) => [address, id]));
  const named = spans.map((span) => ({ ...span, where: ids.get(span.where) ?? span.where }));
  const pause = spans.find((s) => s.what.startsWith('pause.sh'));
  const resume = spans.find((s) => s.what.startsWith('release.sh') && s.to > (pause?.to ?? Infinity));
  const [longest] = writes?.writeGaps ?? [];
  const blocked =
    pause && resume ? { from: pause.from, to: resume.to } : longest && parseRange(longest.from, longest.to);
  if (!blocked) throw new Error('the run had neither PgBouncer nor a probe');
  const gap: Span = { kind: 'gap', where: '', what: 'writes are blocked', ...blocked };
  const switchover = { from: gap.from - marginMs, to: gap.to + marginMs };
  const rows = rowsOf(
    [gap, ...named.filter((s) => s.kind !== 'activity' && s.to < switchover.to + outlastsMs)],
    switchover,
  );
  console.log(`${title}\n${asText(rows, lengthOf(switchover))}`);
  console.log(`Sequential requests while writes were blocked: ${countSequential(spans, gap)}`);
  const chartPath = process.env['ROLLGATE_BENCH_PICTURE'];
  if (chartPath !== undefined)
    writeFileSync(chartPath, renderSvg(`${title}, ms`, rows, lengthOf(switchover)));

  const times = nodes.flatMap((n) => [n.startedAt ?? [], n.endedAt ?? []].flat()).sort();
  const [first, last] = [times[0], times.at(-1)];
  if (first === undefined || last === undefined) return;
  const roll = parseRange(first, last);
  const activities = rowsOf(
    spans.filter((s) => s.kind === 'activity'),
    roll,
  );
  console.log(`\nActivities, from the first node to the last\n${asText(activities, lengthOf(roll))}`);
}

const parseRange = (from: string, to: string): TimeRange => ({ from: Date.parse(from), to: Date.parse(to) });
const lengthOf = ({ from, to }: TimeRange): number => to - from;
