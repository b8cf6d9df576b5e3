import { expect, it } from 'vitest';
import { toMarkdown, renderRunMarkdown as page } from '../../../workflows/engine/publish.js';
import { forming } from '../../support/client/formation-states.js';
import { rolling, waiting } from '../../support/client/run-states.js';
import { at } from '../report/fixture.js';
import {
  betweenStages,
  completedPipeline,
  rollingBackPipeline,
  waitingPipeline,
} from '../report/pipeline-fixture.js';
import { copyingRun, differingRun, migratedRun, waitingRun } from '../report/migration-fixture.js';
import { withOutcome, running } from '../../support/status.js';

const row = (...cells: string[]): string => `| ${cells.join('\u2003 | ')}\u2003 |\n`;

it('R-SAGA-6: the Temporal UI shows the phase, step, nodes, gates, approval and rollback', () => {
  const text = page(waiting());
  expect(text).toContain('**Phase: waiting-for-approval, step switchover/default**');
  expect(text).toContain(row('pg-2', 'draining', 'replica', '17.5', '17.10', '4096', '■□□□□'));
  expect(text).toContain('**Gate lag-zero on pg-2 is not met');
  expect(text.split('\n').find((line) => line.includes('cluster-healthy'))).toContain(waiting().gates[0]?.at);
  expect(text).toContain('**Waiting for approval of step switchover/default');
  expect(text).toContain('Rollback:');
});

it("R-SAGA-6: shows a finished run's outcome and offers no rollback", () => {
  const text = page(withOutcome(rolling(), 'completed'));
  expect(text).toContain('**Outcome: completed');
  expect(text).not.toContain('Rollback:');
});

it("R-SAGA-6: shows a major upgrade's phase, active cluster and progress", () => {
  const lines = page(copyingRun()).split('\n');
  expect(lines.slice(0, 2)).toEqual(['### orders: postgres major upgrade to orders-18', '']);
  expect(lines[2]).toContain('**Phase: migrating');
  const text = lines.join('\n');
  expect(text).toMatch(/bootstrapping.* orders\s/);
  expect(text).toContain(
    `Copy: 64.0 MiB of 125.0 MiB (51%), 14.5 MiB/s, about 5 s left, 480,000 rows (as of ${at(7.5)})`,
  );
});

it("R-SAGA-6: shows both clusters' nodes, validations and cutovers", () => {
  const text = page(migratedRun());
  expect(text).toContain(row('a-1', 'source', '17.10', ''));
  expect(text).toContain(row('b-1', 'target', '18.4', 'active cluster'));
  expect(text).toMatch(/export@0\/300000E: 1,450,000 rows .*3 tables, no mismatches/);
  expect(text).toContain('writes paused for 39 ms');
  expect(text).not.toMatch(/chunks|pending|undefined/);
  expect(page(differingRun())).toContain('3 MISMATCHED');
  expect(page(withOutcome(copyingRun(), 'failed'))).not.toContain('chunks');
});

it('R-SAGA-6: explains a major upgrade approval and its rollback', () => {
  expect(page(waitingRun('cutover'))).toMatch(/step cutover .*\nApproving .*fences orders .*rollback/);
  const finalize = page(waitingRun('accept'));
  expect(finalize).toContain('no longer roll back');
  expect(finalize).toContain('rollgate approve orders --step finalize');
  expect(finalize).not.toMatch(/\baccept\b/);
});

it('R-SAGA-6: shows the rollback target for every kind of run', () => {
  const back = { direction: 'back' } as const;
  expect(page(rolling(back))).toContain('postgres rollback to the previous version\n');
  expect(page(forming(back))).toContain('etcd-1 to a standalone node\n');
  expect(page({ ...waitingRun('accept'), ...back })).toContain('postgres rollback to orders\n');
  expect(page({ ...copyingRun(), ...back })).toContain(
    'postgres rollback of the major upgrade to orders-18\n',
  );
});

it("R-SAGA-6, R-SWITCH-5: shows a pipeline's stage and the scope of a rollback", () => {
  const text = page(waitingPipeline());
  expect(text).toContain(
    'Stage 2 of 2 in pipeline orders-18: orders-to-18 (major upgrade to orders-18); earlier stages: orders-17.10 completed',
  );
  const undo = 'orders-17.10 (onFailure: rollback)';
  expect(text).toMatch(/step cutover .*\nApproving /);
  expect(text.split(undo)).toHaveLength(2);
  expect(page(waitingPipeline('stay'))).toMatch(/orders-17\.10.*onFailure: stay/);
  expect(page(rollingBackPipeline())).toContain('being rolled back. The pipeline then ends.');
});

it('R-SWITCH-5: distinguishes stage and pipeline outcomes', () => {
  expect(page(betweenStages())).toContain('Stage outcome: completed');
  expect(page(completedPipeline())).toContain('**Outcome: completed');
});

it('R-SAGA-6: shows the cause of an automatic rollback', () => {
  const state = differingRun();
  expect(page({ ...state, status: running('rolling-back'), cause: state.status.failure })).toContain(
    'Rollback triggered by COPIES_DIFFER: ',
  );
});

it('R-SAGA-6: pads and left-aligns table columns, because the Temporal UI does neither', () => {
  const rows = [{ cells: ['complete', 'replica'], tone: 'good' }] as const;
  expect(toMarkdown({ kind: 'table', head: ['Status', 'Role'], rows }).split('\n')).toEqual([
    '| Status\u2003 | Role\u2003 |',
    '| :-- | :-- |',
    '| complete\u2003 | replica\u2003 |',
  ]);
});
