import { describe, expect, it } from 'vitest';
import { plain } from '../../../client/cli/cli.js';
import { exitCodeOf } from '../../../client/cli/print-error.js';
import { runFrame } from '../../../client/cli/run-frame.js';
import { outcomeLine } from '../../../client/cli/run-lines.js';
import { pipelineIn } from '../../../client/run-list.js';
import type { RunState } from '../../../core/index.js';
import { fakeRun } from '../../support/client/fake-client.js';
import { rollgate } from '../../support/client/rollgate.js';
import { at } from '../report/fixture.js';
import {
  betweenStages,
  completedPipeline,
  rolledBackPipeline,
  rollingBackPipeline,
  pipelineId,
  pipelineBeforeRollback,
  waitingPipeline,
} from '../report/pipeline-fixture.js';

const watched = (...looks: RunState[]) => ({ get: () => Promise.resolve(fakeRun(looks)) });
const where =
  '2 of 2 in pipeline orders-18: orders-to-18 (major upgrade to orders-18); earlier stages: orders-17.10';

describe('R-SAGA-6, R-SWITCH-5: pipeline status display', () => {
  it('shows the current stage, earlier stages and their probe results', () => {
    const lines = runFrame(waitingPipeline(), plain, at(70)).split('\n');
    expect(lines).toContain(`Stage ${where} completed`);
    expect(lines).toContain(
      '  orders-17.10: probe writes: 48213 acknowledged, 0 lost, 3 with unknown outcome, longest write gap 431 ms',
    );
    expect(lines.find((l) => l.startsWith('Run '))).toContain(`${pipelineId}, workflow rollgate/orders`);
  });

  it.each([
    ['rollback', /rolls back orders-17\.10.*onFailure: rollback/],
    ['stay', /orders-17\.10.*not rolled back.*onFailure: stay/],
  ] as const)('shows the scope of a rollback at an approval with onFailure: %s', (rule, says) => {
    const lines = runFrame(waitingPipeline(rule), plain, at(70)).split('\n');
    expect(lines.some((l) => l.startsWith('Waiting for approval of step cutover '))).toBe(true);
    const undo = lines.findIndex((l) => l.startsWith('Rollback: deletes the copy'));
    expect(undo).toBeGreaterThan(0);
    expect(lines[undo + 1]).toMatch(says);
  });

  it('distinguishes stage and pipeline outcomes, and offers no rollback between stages', () => {
    const between = runFrame(betweenStages(), plain);
    expect(between).toContain('\nStage outcome: completed');
    expect(between).not.toMatch(/rollback/i);
    const over = runFrame(completedPipeline(), plain);
    expect(over).toContain('\nOutcome: completed');
    expect(over).toContain('Pipeline outcome: completed');
  });

  it('shows the stage being rolled back, the cause and what follows', () => {
    const frame = runFrame(rollingBackPipeline(), plain);
    expect(frame).toMatch(
      /Rollback of stage 1 of 2.*orders-18: orders-17\.10.*orders-17\.10 completed, orders-to-18 rolled.back/,
    );
    expect(frame).toContain('  orders-to-18: COPIES_DIFFER: 3 rows of ');
    expect(frame).toMatch(/being rolled back.*pipeline then ends/);
  });

  it("R-SAGA-5: reflects any stage's incomplete cleanup in the output and exit code", () => {
    const { chapters = [], ...state } = rolledBackPipeline();
    const leftUndone = [{ what: 'discard-migration', command: 'rollgate migrate discard', error: 'refused' }];
    const left = { ...state, chapters: chapters.map((c, i) => (i === 1 ? { ...c, leftUndone } : c)) };
    expect(runFrame(left, plain)).toMatch(/ACTION REQUIRED: .*refused.*rollgate migrate discard/);
    expect(exitCodeOf(left)).toBe(4);
    expect(exitCodeOf(rolledBackPipeline())).toBe(3);
  });

  it.each([
    ['between two stages', betweenStages(), 0],
    ['between the rollbacks of two stages', pipelineBeforeRollback(), 0],
    ['waiting for an approval', waitingPipeline(), 5],
    ['completed', completedPipeline(), 0],
  ])("uses the pipeline's exit code: %s", (_, state, code) => {
    expect(exitCodeOf(state)).toBe(code);
  });

  it("R-MIG-7: uses the pipeline's first cluster name in commands for later stages", () => {
    const { run, ...state } = waitingPipeline();
    const frame = runFrame({ ...state, run: { ...run, cluster: 'orders-18' } }, plain);
    expect(frame).toContain('  rollgate approve orders --step cutover ');
    expect(frame).toContain('  rollgate reject orders --step cutover ');
  });

  it('includes the stage in the outcome line', () => {
    expect(outcomeLine(completedPipeline())).toContain(
      `orders: completed; stage ${where} completed; phase accepted`,
    );
  });
});

describe('R-SWITCH-5: watching a pipeline', () => {
  it('continues across stages and prints each event once', async () => {
    const client = watched(betweenStages(), waitingPipeline(), completedPipeline());
    const { code, stdout, stderr } = await rollgate(['watch', 'orders', '-o', 'ndjson'], { client });
    expect(code).toBe(0);
    const lines = stdout
      .trim()
      .split('\n')
      .map((l) => JSON.parse(l) as Record<string, unknown>);
    const { chapters = [], ...last } = completedPipeline();
    const texts = [...chapters, last].flatMap((c) => c.timeline.map((e) => e.text));
    const waits = waitingPipeline().timeline.at(-1)?.text;
    expect(
      lines
        .filter((l) => l['type'] === 'event')
        .map((l) => l['text'])
        .sort(),
    ).toEqual([...texts, waits].sort());
    expect(lines.at(-1)).toMatchObject({
      type: 'end',
      pipeline: { name: 'orders-18', outcome: 'completed', stages: [{ outcome: 'completed' }, {}] },
    });
    expect(stderr).toContain('rolls back orders-17.10');
    expect(stderr).toContain(where);
  });

  it('prints the events of a stage that finished between polls', async () => {
    const { stdout } = await rollgate(['watch', 'orders'], { client: watched(completedPipeline()) });
    expect(stdout).toContain('a-2 is promoted');
    expect(stdout).toContain('phase accepted');
  });
});

describe('R-SWITCH-5: listing a pipeline', () => {
  it('shows the pipeline name and stages as the target', async () => {
    const listed = {
      workflowId: 'rollgate/orders',
      runId: pipelineId,
      cluster: 'orders',
      system: 'postgres',
      kind: 'Pipeline' as const,
      target: 'migration to orders-18',
      phase: 'migrating',
      workflow: 'running',
      startedAt: at(0),
      ...pipelineIn({ pipeline: 'orders-18', stages: ['orders-17.10', 'orders-to-18'], to: '17.10, …' }),
    };
    const client = { list: () => Promise.resolve([listed]) };
    const { code, stdout } = await rollgate(['list', '--phase', 'migrating'], { client });
    expect(code).toBe(0);
    expect(stdout).toMatch(
      /^orders +postgres +pipeline orders-18: orders-17\.10, orders-to-18 +migrating +\d/m,
    );
  });

  it.each([[undefined], [{}], [{ upgrade: 'orders-17.10', to: '17.10' }], [{ pipeline: 7, stages: 'x' }]])(
    'finds no pipeline in the memo %j',
    (memo) => {
      expect(pipelineIn(memo)).toEqual({});
    },
  );
});
