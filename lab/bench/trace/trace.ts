import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunState } from '../../../core/index.js';
import { withTemporal } from '../stage.js';
import { asPicture, asText, rowsOf, type Span, type Stretch } from './spans.js';

/** What is shown before and after a switchover, ms. */
const marginMs = 10;
/** What goes on for so long afterwards only stands beside it, as the probe and the open shells do, ms. */
const outlastsMs = 5000;

/** One run with every request, process and wait of its switchover, drawn to scale; then the activities of the whole run. */
export const benchTrace = (title: string, run: () => Promise<RunState>) => async (): Promise<void> => {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const file = join(directory, 'trace.ndjson');
  process.env['ROLLGATE_TRACE'] = file;
  try {
    const state = await withTemporal(run);
    const lines = readFileSync(file, 'utf8').trim().split('\n');
    show(
      title,
      state,
      lines.map((line) => JSON.parse(line) as Span),
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
};

function show(title: string, { writes, spec, nodes }: RunState, spans: readonly Span[]): void {
  const ids = new Map(spec.cluster.nodes.map(({ id, address }) => [address, id]));
  const named = spans.map((span) => ({ ...span, where: ids.get(span.where) ?? span.where }));
  const [fence, promotion] = ['fence', 'promote'].map((step) =>
    spans.find((s) => s.kind === 'step' && s.what === step),
  );
  const [longest] = writes?.writeGaps ?? [];
  if (!fence || !promotion || !longest) throw new Error('the run has had no switchover, or no probe');
  const gap: Span = {
    kind: 'gap',
    where: '',
    what: 'no write is acknowledged',
    ...stretchOf(longest.from, longest.to),
  };
  // Routers let their clients go after the probe writes again, and tidy up for seconds.
  const end = Math.max(gap.to, Math.min(promotion.to, gap.to + lengthOf(gap)));
  const switchover = { from: fence.from - marginMs, to: end + marginMs };
  const rows = rowsOf(
    [gap, ...named.filter((s) => s.kind !== 'activity' && s.to < switchover.to + outlastsMs)],
    switchover,
  );
  console.log(`${title}\n${asText(rows, lengthOf(switchover))}`);
  const picture = process.env['ROLLGATE_BENCH_PICTURE'];
  if (picture !== undefined) writeFileSync(picture, asPicture(`${title}, ms`, rows, lengthOf(switchover)));

  const times = nodes.flatMap((n) => [n.startedAt ?? [], n.endedAt ?? []].flat()).sort();
  const [first, last] = [times[0], times.at(-1)];
  if (first === undefined || last === undefined) return;
  const roll = stretchOf(first, last);
  const activities = rowsOf(
    spans.filter((s) => s.kind === 'activity'),
    roll,
  );
  console.log(`\nIts activities, from the first node to the last\n${asText(activities, lengthOf(roll))}`);
}

const stretchOf = (from: string, to: string): Stretch => ({ from: Date.parse(from), to: Date.parse(to) });
const lengthOf = ({ from, to }: Stretch): number => to - from;
