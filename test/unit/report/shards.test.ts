import { describe, expect, test } from 'vitest';
import type { RunState, WriteLedger } from '../../../core/index.js';
import { buildRunView, writesText } from '../../../core/run/view.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { PipelineSummary } from '../../../activities/report/pipeline-schema.js';
import { summarizePipeline } from '../../../activities/report/summarize-pipeline.js';
import { summarize } from '../../../activities/report/summarize.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { renderText, renderPipelineText } from '../../../activities/report/text.js';
import { at, finishedRun, squeezed } from './fixture.js';
import { completedPipeline } from './pipeline-fixture.js';
import { shardedRun } from './shards-fixture.js';

const pageOf = (state: RunState): string => renderHtml(summarize(state), state);
const wordsOf = (state: RunState): string =>
  pageOf(state)
    .replaceAll(/<[^>]+>/g, ' ')
    .replaceAll(/\s+/g, ' ');

function gapsWith(other: Partial<WriteLedger>) {
  const run = shardedRun();
  const { switchovers } = summarize({ ...run, writes: run.writes && { ...run.writes, ...other } });
  return switchovers.map((h) => [h.writeGapMs, h.writeGapAtMostMs]);
}

describe('R-OWN-3: reports of sharded clusters', () => {
  test('lists each shard in summary.json and names the one with the longest gap', () => {
    const { writes } = Summary.parse(summarize(shardedRun()));
    expect(writes).toMatchObject({ longestGapMs: 5000, longestGapGroup: 'b', longestReadGapGroup: 'c' });
    expect(
      writes?.groups?.map((g) => [g.id, g.longestGapMs, g.longestGapDuring, g.longestReadGapMs]),
    ).toEqual([
      ['a', 431, 'switchover/a', 60],
      ['b', 5000, 'replace/c2', 61],
      ['c', 70, 'replace/b1', 62],
    ]);
  });

  test("gives a switchover its own shard's gap or an upper bound while another shard is down", () => {
    expect(gapsWith({})).toEqual([
      [431, undefined],
      [180, undefined],
      [undefined, 25],
    ]);
    const words = wordsOf(shardedRun());
    expect(words.match(/(?<=Write gap )\d+ ms(?= Epoch)/g)).toEqual(['431 ms', '180 ms']);
    expect(words).toContain('Write gap at most 25 ms');
  });

  test('reports no switchover gap if it was unobserved or shards were not probed separately', () => {
    const none = [undefined, undefined];
    expect(gapsWith({ unobserved: [{ ms: 3000, from: at(9), to: at(12) }] })).toEqual([
      none,
      [180, undefined],
      none,
    ]);
    expect(gapsWith({ endedAt: at(11.2) })[2]).toEqual(none);
    expect(gapsWith({ groups: undefined })).toEqual([none, none, none]);
  });

  test('shows results per shard in summary.txt', () => {
    const text = renderText(summarize(shardedRun(14)));
    expect(text).toContain('!! 14 in shard b.\n');
    expect(squeezed(text)).toContain('Longest write gap: 5000 ms (in shard b, during replace/c2)');
    expect(squeezed(text)).toContain('a 2 16,071 0 1 431 ms (during switchover/a) 60 ms');
    expect(squeezed(text)).toMatch(/shard a: a1 → a2 (?:(?!shard).)* Write gap: 431 ms/);
    expect(text.match(/(?<=^ +[abc] +)[abc]\d/gm)).toEqual(['a1', 'a2', 'b1', 'b2', 'c1', 'c2']);
  });

  test('shows results per shard in report.html', () => {
    const words = wordsOf(shardedRun(14));
    expect(words).toContain('14 acknowledged writes were lost 14 in shard b');
    expect(words).toContain('b 2 16,071 14 1 5000 ms (during replace/c2) 61 ms');
    expect(words).toContain('5000 ms in shard b');
    const labels = [...pageOf(shardedRun()).matchAll(/top:([\d.]+)%">\s*<b>([^<]+)/g)];
    expect(
      labels
        .sort((a, b) => Number(a[1]) - Number(b[1]))
        .map((l) => l[2])
        .join(),
    ).toBe('Steps,Shard a,a1,a2,Shard b,b1,b2,Shard c,c1,c2,Events,Writes');
  });

  test('escapes shard names', () => {
    const state = JSON.parse(JSON.stringify(shardedRun(1)).replaceAll('"b"', '"<img>"')) as RunState;
    expect(pageOf(state)).toContain('shard &lt;img&gt;');
    expect(pageOf(state)).not.toContain('<img>');
  });

  test('shows shards in the status output and the Temporal UI', () => {
    const run = shardedRun(14);
    expect(run.writes && writesText(run.writes)).toMatch(
      /48213 acknowledged, 14 lost \(14 in shard b\), 3 .* 5000 ms \(shard b\)$/,
    );
    const table = buildRunView(run, at(50)).find((block) => block.kind === 'table');
    expect(table?.head.slice(0, 2)).toEqual(['Shard', 'Node']);
    expect(table?.rows.map((r) => r.cells.slice(0, 2).join(' ')).join()).toBe(
      'a a1,a a2,b b1,b b2,c c1,c c2',
    );
  });

  test("names the shard with a pipeline's longest gap", () => {
    const pipeline = PipelineSummary.parse(
      summarizePipeline({ ...completedPipeline(), writes: shardedRun().writes }),
    );
    expect(renderPipelineText(pipeline)).toMatch(/gap: +5000 ms \(.*, in shard b, /);
  });

  test('does not mention shards for a single group', () => {
    const run = finishedRun();
    const summary = summarize(run);
    const body = pageOf(run).split('</style>')[1];
    expect(JSON.stringify([renderText(summary), body, buildRunView(run, at(50))])).not.toMatch(/shard/i);
    expect(JSON.stringify(summary.writes)).not.toMatch(/group/i);
  });
});
