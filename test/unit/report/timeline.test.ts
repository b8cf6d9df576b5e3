import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import type { RunState, TimelineEvent } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { failuresOf } from '../../../activities/report/html/timeline/axis.js';
import { nodeSpans } from '../../../activities/report/html/timeline/nodes.js';
import { summarize } from '../../../activities/report/summarize.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { at, failedRun, finishedRun } from './fixture.js';
import { pages } from './pages.js';

const captures = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, found = '']) => found);

describe('R-PROOF-1: timeline events', () => {
  const failedWith = (nodeEvent: Partial<TimelineEvent>, lastEvent: Partial<TimelineEvent>): RunState => ({
    ...failedRun(),
    timeline: [
      { at: at(5), kind: 'node', node: 'pg-2', text: 'any text', ...nodeEvent },
      { at: at(6), kind: 'failure', text: 'HOST_START_FAILED' },
      { at: at(7), kind: 'failure', text: 'any text', ...lastEvent },
    ],
  });

  test.each([
    ['structured fields', failedWith({ status: 'failed', text: 'pg-2 complete' }, { outcome: 'failed' })],
    [
      'the text of earlier releases',
      failedWith({ text: 'pg-2 failed: timeout' }, { text: 'the run is failed' }),
    ],
  ])('node statuses and the final event are recognized from %s', (_, state) => {
    expect(nodeSpans(state, 'pg-2', at(22)).map((span) => span.status)).toEqual(['pending', 'failed']);
    expect(failuresOf(Summary.parse(summarize(state))).map((event) => event.at)).toEqual([at(6)]);
  });

  test.each(['4537821/records', '7f9897c1/records/upgrade'])(
    'the events stored in %s are drawn',
    (directory) => {
      const file = inCheckout('test/releases', directory, 'summary.json');
      const { run, timeline } = JSON.parse(readFileSync(file, 'utf8')) as Pick<RunState, 'run' | 'timeline'>;
      const state = { ...finishedRun(), run, timeline };
      const summary = summarize(state);
      expect(summary.timeline.filter((e) => e.kind === 'node' && e.status === undefined)).toEqual([]);
      expect(summary.timeline.flatMap((e) => e.outcome ?? [])).toEqual(['completed']);
      expect(captures(renderHtml(summary, state), /<title>(pg-\d) upgrading,/g)).toEqual([
        'pg-1',
        'pg-2',
        'pg-3',
      ]);
    },
  );
});

describe('R-PROOF-1: chart legends', () => {
  /** The CSS classes that select a color or a mark. Interrupted steps are drawn like finished steps. */
  const stylesIn = (markup: string): Set<string> =>
    new Set(
      captures(markup, /<(?:g|rect|path|line|svg|i)\s[^>]*?class="([^"]*)"/g)
        .map((classes) => /\b[a-z]-[\w-]+/.exec(classes)?.[0] ?? classes)
        .map(
          (style) =>
            ({ 'step interrupted': 'step done', pause: 'l-gap', 'lag-area': 'lag-line' })[style] ?? style,
        )
        .map((style) => style.replace(/^(release|transfer|verified)$/, 'promote'))
        .filter((style) => !['grid', 'lane', 'floor', 'shard'].includes(style)),
    );

  test.each(Object.entries(pages))('%s: each legend lists exactly the styles in its chart', (_, page) => {
    const charts = page.split('role="img"').slice(1);
    expect(charts.length).toBeGreaterThan(0);
    for (const markup of charts) {
      const [, chart = '', legend = ''] = /^([^]*?)<\/svg>([^]*?)<\/(?:section|article)>/.exec(markup) ?? [];
      expect(stylesIn(chart).size).toBeGreaterThan(0);
      expect(stylesIn(legend)).toEqual(stylesIn(chart));
    }
  });

  test('the write rate of a major upgrade changes color at each cutover and rollback', () => {
    const page = pages['a migration'];
    expect(captures(page, /class="rate a-(\w+)"/g)).toEqual([
      'source',
      'destination',
      'source',
      'destination',
    ]);
    const starts = captures(page, /class="rate a-\w+"\s+d="M([\d.]+)/g).map((x) => Number(x).toFixed(1));
    expect(starts).toEqual(captures(page, /<g class="span a-\w+"\s*><rect x="([\d.]+)"/g));
  });
});
