import { describe, expect, test } from 'vitest';
import { endedAtOf, type RunState } from '../../../core/index.js';
import { renderPipelineHtml } from '../../../activities/report/html/pipeline.js';
import { PipelineSummary } from '../../../activities/report/pipeline-schema.js';
import { renderPipelineText } from '../../../activities/report/text.js';
import { type StageState, summarizePipeline } from '../../../activities/report/summarize-pipeline.js';
import { summarize } from '../../../activities/report/summarize.js';
import { at, failedRun, squeezed } from './fixture.js';
import {
  betweenStages,
  completedPipeline,
  firstStage,
  rolledBackPipeline,
  rollingBackPipeline,
  pipelineId,
  pipelineBeforeRollback,
  waitingPipeline,
} from './pipeline-fixture.js';
import { withOutcome } from '../../support/status.js';

const textOf = (state: StageState): string => renderPipelineText(summarizePipeline(state));
const htmlOf = (state: StageState): string => renderPipelineHtml(summarizePipeline(state), state);

/** Returns the pipeline with its first chapter modified. */
const withFirst = (state: StageState, change: (chapter: RunState) => RunState): StageState => ({
  ...state,
  chapters: state.chapters?.map((c, i) => (i === 0 ? change(c) : c)),
});

/** Returns a completed pipeline whose first stage lost a write. */
const lossy = (): StageState => {
  const { writes, status } = failedRun();
  const { failure } = status;
  return withFirst(completedPipeline(), (c) => ({
    ...withOutcome(c, 'completed', endedAtOf(c), failure),
    ...(writes && { writes }),
  }));
};

const justStarted = (): StageState => ({
  ...betweenStages(),
  plan: undefined,
  steps: [],
  nodes: [],
  timeline: [],
  samples: [],
  gates: [],
  switchovers: [],
  writes: undefined,
});

const states: [string, () => StageState][] = [
  ['completed', completedPipeline],
  ['rolled back', rolledBackPipeline],
  ['rolling back', rollingBackPipeline],
  ['about to roll back', pipelineBeforeRollback],
  ['waiting in its second stage', waitingPipeline],
  ['between its stages', betweenStages],
  ['just started', justStarted],
  ['with a lost write', lossy],
];

describe('R-PROOF-1, R-SWITCH-5: summary.json of a pipeline', () => {
  test.each(states)('%s: matches the schema after a JSON round trip', (_, make) => {
    const text = JSON.stringify(summarizePipeline(make()));
    expect(PipelineSummary.parse(JSON.parse(text))).toEqual(JSON.parse(text));
  });

  test('R-MIG-7: lists completed stages in order, each with its chapter', () => {
    const state = completedPipeline();
    const summary = summarizePipeline(state);
    expect(summary).toMatchObject({
      run: {
        id: pipelineId,
        kind: 'Pipeline',
        name: 'orders-18',
        cluster: 'orders',
        target: 'orders-18',
        startedAt: at(0),
        endedAt: endedAtOf(state),
        outcome: 'completed',
      },
      direction: 'forward',
      pointOfNoReturn: 'orders-to-18',
      stages: [
        { kind: 'RollingUpgrade', to: '17.10', outcome: 'completed', chapters: [`${pipelineId}.1`] },
        { kind: 'StorageMigration', to: 'orders-18', outcome: 'completed', chapters: [`${pipelineId}.2`] },
      ],
      resumeHint: '',
    });
    expect(summary.chapters).toEqual([summarize(firstStage()), summarize(state)]);
  });

  test('R-MIG-7: adds a rollback as a separate chapter of the stage that it undoes', () => {
    expect(summarizePipeline(rolledBackPipeline())).toMatchObject({
      run: { outcome: 'rolled-back' },
      direction: 'back',
      stages: [
        { outcome: 'rolled-back', chapters: [`${pipelineId}.1`, `${pipelineId}.1.back`] },
        { outcome: 'rolled-back', chapters: [`${pipelineId}.2`] },
      ],
      chapters: [
        { run: { outcome: 'completed' } },
        { run: { outcome: 'rolled-back' }, migration: { phase: 'discarded' } },
        { run: { outcome: 'rolled-back' } },
      ],
    });
  });

  test.each([
    ['between two stages', betweenStages, ['completed', undefined]],
    ['before a rollback', pipelineBeforeRollback, ['completed', 'rolled-back']],
    ['while rolling back', rollingBackPipeline, ['running', 'rolled-back']],
  ] as const)('is still running %s', (_, make, outcomes) => {
    const { run, stages } = summarizePipeline(make());
    expect(run).toMatchObject({ outcome: 'running', endedAt: undefined });
    expect(stages.map((s) => s.outcome)).toEqual(outcomes);
  });
});

describe('R-PROOF-2: pipeline totals', () => {
  test('sum the stages and locate the longest gap', () => {
    expect(summarizePipeline(completedPipeline())).toMatchObject({
      unmeasured: [],
      writes: {
        acknowledged: 48_213 + 94_330,
        lost: 0,
        unknown: 6,
        resurrected: 0,
        longestGapMs: 431,
        longestGapDuring: { chapter: `${pipelineId}.1`, step: 'switchover/default' },
      },
    });
  });

  test('list the unmeasured intervals between stages', () => {
    const { writes } = summarizePipeline(rolledBackPipeline());
    expect(writes?.between).toMatchObject([
      { ms: 4000, from: at(44.2), to: at(48.2), after: `${pipelineId}.1`, before: `${pipelineId}.2` },
      { after: `${pipelineId}.2`, before: `${pipelineId}.1.back` },
    ]);
  });

  test('state that they exclude the stage in progress', () => {
    const summary = summarizePipeline(waitingPipeline());
    expect(summary.unmeasured).toEqual([{ chapter: `${pipelineId}.2`, measurement: 'pending' }]);
    expect(summary.writes).toMatchObject({ acknowledged: 48_213, lost: 0, between: [] });
    expect(renderPipelineText(summary)).toContain('do not include stage orders-to-18');
  });

  test('are omitted if a finished stage has no ledger, and name that stage', () => {
    const state = withFirst(completedPipeline(), (c) => ({ ...c, writes: undefined }));
    const summary = summarizePipeline(state);
    expect(summary).toMatchObject({
      unmeasured: [{ chapter: `${pipelineId}.1`, measurement: 'missing' }],
      writes: undefined,
    });
    const text = renderPipelineText(summary);
    expect(text).toContain('stage orders-17.10 are missing');
    expect(text.slice(0, text.indexOf('======'))).not.toContain('Longest write gap');
    expect(htmlOf(state)).toContain('stage orders-17.10 are missing');
  });

  test('ignore a stage that executed no steps', () => {
    const idle = withFirst(completedPipeline(), (c) => ({ ...c, writes: undefined, steps: [] }));
    expect(summarizePipeline(idle)).toMatchObject({
      unmeasured: [],
      writes: { acknowledged: 94_330, longestGapDuring: { chapter: `${pipelineId}.2`, step: 'move' } },
    });
  });
});

describe('R-PROOF-1: summary.txt of a pipeline', () => {
  test('starts with an overview of all stages and rollbacks', () => {
    const text = textOf(rolledBackPipeline());
    expect(squeezed(text)).toMatch(
      /^orders: postgres 17\.10, then orders-18 ROLLED-BACK .* pipeline orders-18 /,
    );
    expect(squeezed(text)).toContain('1 orders-17.10 completed 17.10 rolling upgrade 45.1 s 48,213 0 431 ms');
    expect(squeezed(text)).toContain(
      '2 orders-to-18 rolled-back orders-18 major upgrade 25.0 s 21,450 0 12 ms',
    );
    expect(squeezed(text)).toContain(
      '1 orders-17.10 (rollback) rolled-back back to 17.5 rolling upgrade 45.1 s 47,002',
    );
    expect(squeezed(text)).toContain('orders-to-18: COPIES_DIFFER: ');
    expect(squeezed(text)).toMatch(
      /Acknowledged: 116,665 Lost: 0 .* 431 ms \(orders-17\.10, during switchover/,
    );
    expect(text).not.toContain('!!');
  });

  test("includes each chapter's run report under its own heading", () => {
    const parts = textOf(rolledBackPipeline()).split(/={72}\n/);
    expect(parts.filter((_, i) => i % 2 === 1)).toEqual([
      'Part 1 of 3: stage 1 of 2, rolling upgrade orders-17.10\n',
      'Part 2 of 3: stage 2 of 2, major upgrade orders-to-18\n',
      'Part 3 of 3: stage 1 of 2, rolling upgrade orders-17.10 (rollback)\n',
    ]);
    expect(parts[2]).toContain('orders: postgres 17.5 → 17.10  COMPLETED');
    expect(parts[4]).toMatch(/triggered by COPIES_DIFFER\n +3 rows [^]* in step validate\/cutover/);
    expect(parts[4]).toContain('before-cutover-1  3 rows differ');
    expect(parts[6]).toMatch(/a-1 +.*back to 17\.5/);
  });

  test('R-PROOF-2: shows a lost write from any chapter first', () => {
    const lines = textOf(lossy()).split('\n');
    expect(lines.slice(1, 5)).toEqual([
      '!! 1 ACKNOWLEDGED WRITE WAS LOST',
      '!! In stage orders-17.10:',
      expect.stringContaining('1 of 21,007'),
      expect.stringContaining('writer 3, seq 2601'),
    ]);
  });

  test('shows stages that are pending, not started or waiting', () => {
    expect(squeezed(textOf(betweenStages()))).toContain('2 orders-to-18 pending orders-18 major upgrade');
    const { pipeline, ...failed } = betweenStages();
    const ended: StageState = {
      ...withOutcome(failed, 'failed', endedAtOf(failed)),
      pipeline: { ...pipeline, outcome: 'failed' },
    };
    expect(squeezed(textOf(ended))).toContain('2 orders-to-18 not started orders-18 major upgrade');
    expect(squeezed(textOf(waitingPipeline()))).toMatch(
      /Waiting for approval In stage orders-to-18: [^:]*\(cutover\)/,
    );
  });

  test('shows the failure policy and the point of no return', () => {
    expect(textOf(waitingPipeline('stay'))).toContain('(onFailure: stay)');
    expect(textOf(waitingPipeline())).toContain('(onFailure: rollback).\n');
    expect(textOf(completedPipeline())).toContain('Stage orders-to-18 and all earlier stages');
  });
});

describe('R-PROOF-1: report.html of a pipeline', () => {
  const count = (text: string, of: RegExp): number => text.match(of)?.length ?? 0;

  test('is a single self-contained document', () => {
    const html = htmlOf(rolledBackPipeline());
    for (const once of [
      /<!doctype/g,
      /<html/g,
      /<title>orders: pipeline/g,
      /<style>/g,
      /<footer>/g,
      /<h1>/g,
    ]) {
      expect(count(html, once)).toBe(1);
    }
    expect(html).not.toMatch(/<script|<link (?!rel="icon" href="data:,")|src=|url\(|@import/);
    expect(html).not.toMatch(/https?:\/\//);
    expect(html).not.toMatch(/NaN|Infinity|undefined/);
  });

  test.each(states)('%s: IDs are unique and all links resolve', (_, make) => {
    const html = htmlOf(make());
    const ids = [...html.matchAll(/\sid="([^"]*)"/g)].map((m) => m[1]);
    expect(new Set(ids).size).toBe(ids.length);
    const goals = [...html.matchAll(/(?:href="#|url\(#|aria-labelledby=")([^")]*)/g)].map((m) => m[1]);
    expect(goals.length).toBeGreaterThan(0);
    expect(goals.filter((goal) => !ids.includes(goal))).toEqual([]);
    expect(html).not.toMatch(/NaN|Infinity|undefined/);
  });

  test('links each row to a chapter with the full run report', () => {
    const html = htmlOf(rolledBackPipeline());
    const [head = '', ...chapters] = html.split('<article class="chapter"');
    for (const [i, name] of ['orders-17.10', 'orders-to-18', 'orders-17.10 (rollback)'].entries()) {
      expect(head).toContain(`<a href="#chapter-${i + 1}">${name}</a>`);
      expect(chapters[i]).toContain(`id="chapter-${i + 1}"`);
    }
    expect(chapters).toHaveLength(3);
    for (const title of ['Timeline', 'Nodes', 'Write probe results', 'Plan', 'Temporary changes']) {
      for (const chapter of chapters) expect(chapter).toContain(`<h2>${title}`);
    }
    expect(chapters[0]).toContain('Switchover a-1 → a-2: completed');
    expect(chapters[1]).toContain('triggered by COPIES_DIFFER');
    expect(chapters[1]).toContain('Data differences');
    expect(chapters[2]).toContain('<span class="versions">back to 17.5');
  });

  test('collapses successful chapters only if there are many', () => {
    const open = (state: StageState): boolean[] =>
      [...htmlOf(state).matchAll(/<article[^>]*class="chapter"[^>]*>\s*<details( open)?/g)].map(
        (m) => m[1] === ' open',
      );
    expect(open(rolledBackPipeline())).toEqual([true, true, true]);
    const { chapters = [], ...many } = rolledBackPipeline();
    expect(open({ ...many, chapters: [...chapters, firstStage(), firstStage()] })).toEqual([
      false,
      true,
      false,
      false,
      true,
    ]);
  });

  test('R-PROOF-2: shows a lost write from any chapter first', () => {
    const html = htmlOf(lossy());
    const alarm = html.indexOf('role="alert"');
    expect(alarm).toBeGreaterThan(0);
    expect(alarm).toBeLessThan(html.indexOf('Key figures'));
    expect(html.slice(alarm, alarm + 400)).toMatch(/href="#chapter-1">orders-17\.10<\/a>.* 1 of 21,007/);
    expect(htmlOf(rolledBackPipeline())).not.toContain('role="alert"');
  });

  test('shows a pending approval and its stage above the stage table', () => {
    const html = htmlOf(waitingPipeline());
    const box = html.indexOf('Waiting for approval</h2><p>In stage <b><a href="#chapter-2">orders-to-18</a>');
    expect(box).toBeGreaterThan(0);
    expect(box).toBeLessThan(html.indexOf('<h2>Stages'));
  });

  test('escapes text from the cluster', () => {
    const evil = `"><img src=x onerror=alert(1)>'&`;
    const { pipeline, ...state } = withFirst(rolledBackPipeline(), (c) => ({
      ...c,
      failure: { code: evil, message: evil, remedy: evil, at: at(1) },
    }));
    const html = htmlOf({
      ...state,
      pipeline: {
        ...pipeline,
        name: evil,
        stages: pipeline.stages.map((s) => ({ ...s, name: evil, to: evil })),
      },
    });
    expect(html).not.toContain('<img');
    expect(html).toContain('&lt;img src=x');
  });
});
