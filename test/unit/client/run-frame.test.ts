import { describe, expect, it } from 'vitest';
import { plain } from '../../../client/cli/cli.js';
import { fileArguments, withFiles } from '../../../client/cli/options.js';
import { runFrame } from '../../../client/cli/run-frame.js';
import { outcomeLine } from '../../../client/cli/run-lines.js';
import type { SwitchRecord } from '../../../core/index.js';
import { forming } from '../../support/client/formation-states.js';
import { ended, rolling } from '../../support/client/run-states.js';
import { at as secondsIn } from '../report/fixture.js';
import { copyingRun, differingRun, migratedRun, waitingRun } from '../report/migration-fixture.js';
import { withOutcome, running } from '../../support/status.js';

describe('R-SAGA-6: formation status display', () => {
  it('shows the seed, mode, checkpoint and rollback action', () => {
    const frame = runFrame(forming(), plain);
    expect(frame).toMatch(/^registry: etcd .*cluster.* from etcd-1/);
    expect(frame).toContain('Phase: forming, step init/etcd-1');
    expect(frame).toContain(
      'mode preparing, checkpoint snapshot-saved; requested stages: init, serve, expand, transfer-leader, remove-member',
    );
    expect(frame).toContain('reached: mode-preparing-written, snapshot-saved');
    expect(frame).toMatch(/Rollback: .*etcd-1.*standalone/);
    expect(frame).not.toMatch(/to undefined|previous version/);
  });

  it('shows the retained data path and no rollback once the seed is serving', () => {
    const state = forming({}, { mode: 'cluster', checkpoint: 'serving', kept: '/srv/etcd-1/kept' });
    const frame = runFrame(state, plain);
    expect(frame).toMatch(/ \/srv\/etcd-1\/kept$/m);
    expect(frame).toContain('Rollback: not possible');
  });

  it('shows no checkpoint before the first step', () => {
    const frame = runFrame(forming({}, { mode: 'standalone', checkpoint: '', checkpoints: [] }), plain);
    expect(frame).toContain('mode standalone, checkpoint none');
    expect(frame).not.toContain('reached:');
  });

  it('R-FORM-3: shows the resume command after a failure, unless it is watch', () => {
    const last = (resumeHint: string) =>
      runFrame(withOutcome(forming({ step: undefined, resumeHint }), 'failed'), plain);
    expect(last('rollgate form init -f a.yaml')).toContain('To continue: rollgate form init -f a.yaml');
    expect(last('rollgate watch registry')).not.toContain('To continue');
    expect(last('')).not.toContain('To continue');
  });

  it('shows the target of a rollback', () => {
    expect(runFrame(forming({ direction: 'back' }), plain)).toMatch(/^registry: .*etcd-1.*standalone/);
  });

  it('includes the mode and checkpoint in the outcome line', () => {
    expect(outcomeLine(forming())).toBe('registry: forming; mode preparing, checkpoint snapshot-saved');
  });
});

describe('R-SAGA-6: status display on a small terminal', () => {
  it('keeps the header, nodes and approve command, and points to the full status', () => {
    const at = secondsIn(7.5);
    const [columns, rows] = [80, 23];
    const whole = runFrame(waitingRun('cutover'), plain, at);
    const frame = runFrame(waitingRun('cutover'), plain, at, { rows, columns });
    const heightOf = (text: string): number =>
      text.split('\n').reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / columns)), 0);
    expect(heightOf(whole)).toBeGreaterThan(rows);
    expect(heightOf(frame)).toBeLessThanOrEqual(rows);
    expect(frame).toMatch(/^orders: postgres/);
    expect(frame).toMatch(/^NODE +CLUSTER +VERSION/m);
    expect(frame).toContain('rollgate approve orders --step cutover');
    expect(frame).toMatch(/rollgate status orders$/);
    expect(runFrame(waitingRun('cutover'), plain, at, { rows: 200, columns })).toBe(whole);
  });
});

describe('R-SAGA-6: major upgrade status display', () => {
  it('shows the phase, active cluster and copy progress', () => {
    const lines = runFrame(copyingRun(), plain, secondsIn(7.5)).split('\n');
    expect(lines[0]).toBe('orders: postgres major upgrade to orders-18');
    expect(lines).toContain('Major upgrade: phase bootstrapping, writes go to orders');
    expect(lines).toContain('Copy: 64.0 MiB of 125.0 MiB (51%), 14.5 MiB/s, about 5 s left, 480,000 rows');
    expect(lines.some((l) => l.startsWith('Rollback: deletes the copy'))).toBe(true);
  });

  it('lists source and target nodes with versions but no progress bars', () => {
    const frame = runFrame(copyingRun(), plain, secondsIn(7.5));
    expect(frame).toMatch(/\na-1 +source +17\.10 +active cluster\n/);
    expect(frame).toMatch(/\nb-1 +target +18\.4\n/);
    expect(frame).not.toMatch(/[□■]|pending|TARGET|previous version/);
    expect(runFrame(migratedRun(), plain)).toMatch(/\nb-1 +target +18\.4 +active cluster\n/);
  });

  it('shows one line per validation and cutover, and no copy progress after the run', () => {
    const lines = runFrame(migratedRun(), plain).split('\n');
    expect(lines).toContain(
      'Validation before-cutover-1@0/3000012: 1,451,200 rows in 3 tables, no mismatches (writes paused for 3 ms)',
    );
    expect(lines).toContain(
      `Cutover orders → orders-18: completed at ${secondsIn(28.61)}, writes paused for 46 ms`,
    );
    expect(lines).toContain(
      `Rollback orders-18 → orders: completed at ${secondsIn(51.72)}, writes paused for 39 ms`,
    );
    expect(lines.join('\n')).not.toContain('Copy:');
    expect(runFrame(withOutcome(copyingRun(), 'failed'), plain)).not.toContain('Copy:');
  });

  it('R-MIG-3: shows mismatched rows with their values and counts the omitted ones', () => {
    const run = differingRun();
    const frame = runFrame(run, plain);
    expect(frame).toMatch(/1,450,000 rows.* 3 tables, 3 MISMATCHED/);
    expect(frame).toContain('  "public"."orders" id=4711 differs: price 1.10 / 1.100, note NULL / (empty)\n');
    expect(frame).toContain('  "public"."orders" id=4712 exists only on the source\n');
    expect(frame).not.toMatch(/more.*rollgate report/);
    const validations = run.migration.validations.map((v) => ({ ...v, mismatches: v.mismatches * 9 }));
    const many = runFrame({ ...run, migration: { ...run.migration, validations } }, plain);
    expect(many).toMatch(/24 more.*rollgate report/);
  });

  it.each([
    ['cutover', 'cutover', 'reconnect to orders-18'],
    ['cutover/2', 'cutover/2', 'repeated'],
    ['accept', 'finalize', 'no longer roll back'],
  ] as const)('explains the consequence of approving %s', (step, name, meaning) => {
    const lines = runFrame(waitingRun(step), plain).split('\n');
    const asks = lines.findIndex((l) => l.startsWith(`Waiting for approval of step ${name} `));
    expect(lines[asks + 1]).toContain(meaning);
    expect(lines[asks + 2]).toContain(`rollgate approve orders --step ${name} `);
  });

  it('shows the target of a rollback', () => {
    const back = { direction: 'back' } as const;
    expect(runFrame({ ...waitingRun('accept'), ...back }, plain)).toContain('postgres rollback to orders\n');
    expect(runFrame({ ...copyingRun(), ...back }, plain)).toMatch(/^orders: .*rollback of .*orders-18/);
  });

  it('shows the cause of an automatic rollback', () => {
    const state = differingRun();
    const turned = { ...state, status: running('rolling-back'), cause: state.status.failure };
    const frame = runFrame(turned, plain);
    expect(frame).toContain('triggered by COPIES_DIFFER: 3 rows of ');
    expect(frame).toContain('new run: See them in the report.');
  });

  it('includes the phase and active cluster in the outcome line', () => {
    expect(outcomeLine(copyingRun())).toBe('orders: migrating; phase bootstrapping, writes go to orders');
  });
});

describe('R-SWITCH-1: version switch status display', () => {
  const record: SwitchRecord = {
    group: 'default',
    from: '3.5',
    to: '3.6',
    how: 'by-last-node',
    predicates: [{ name: 'two of three on 3.6.16', observed: '2', at: '2026-01-01T00:00:01.000Z' }],
    nodesAtLevel: [],
  };
  const at = '2026-01-01T00:00:05.000Z';

  it.each<[string, SwitchRecord, string]>([
    ['that is pending', record, 'pending .*two of three on 3.6.16.'],
    ['whose preconditions are met', { ...record, clearedAt: at }, `preconditions met at ${at}`],
    [
      'that some nodes have reached',
      { ...record, clearedAt: at, nodesAtLevel: ['a', 'b'] },
      `preconditions met at ${at}, .* a, b`,
    ],
    [
      'that is done',
      { ...record, clearedAt: at, at, nodesAtLevel: ['a', 'b', 'c'] },
      `.*all nodes since ${at}`,
    ],
  ])('shows a switch %s on one line', (_, shown, says) => {
    const lines = runFrame(rolling({ switches: [shown] }), plain).split('\n');
    expect(lines).toContainEqual(expect.stringMatching(`^Version switch 3.5 → 3.6 .*last node.*: ${says}$`));
  });

  it('shows an upgrade that has no version switch', () => {
    expect(runFrame(rolling(), plain)).toContain('orders: postgres upgrade to 17.10');
    expect(runFrame(rolling({ direction: 'back' }), plain)).toContain('rollback to the previous version');
    expect(runFrame(ended('completed'), plain)).not.toContain('To continue:');
  });
});

describe('R-FORM-3: file arguments in command hints', () => {
  const hint = 'rollgate form expand -f FILE (the files of cluster registry)';

  it("inserts the user's files, with shell quoting if needed", () => {
    expect(withFiles(hint, { file: ['c.yaml', "it's $1 mine.yaml"], formation: 'three' })).toBe(
      `rollgate form expand -f c.yaml -f 'it'\\''s $1 mine.yaml' --formation three`,
    );
    expect(fileArguments({ file: ['/etc/rollgate/c.yaml'] })).toBe('-f /etc/rollgate/c.yaml');
  });

  it('leaves a hint without a placeholder unchanged', () => {
    expect(withFiles('rollgate watch registry', { file: ['c.yaml'] })).toBe('rollgate watch registry');
  });
});

describe('the live display', () => {
  it('omits routine details to leave room for events, but keeps the nodes', () => {
    const frame = runFrame(rolling(), plain, undefined, { rows: 100, preferredRows: 1, columns: 200 });
    expect(runFrame(rolling(), plain)).toContain('Rollback:');
    expect(frame).not.toContain('Rollback:');
    expect(frame).toContain('NODE');
  });

  it('counts every line of a multiline error', () => {
    const leftUndone = [{ what: 'w', command: 'c', error: 'output\n'.repeat(40) }];
    const frame = runFrame(rolling({ leftUndone }), plain, undefined, { rows: 30, columns: 200 });
    expect(frame.split('\n').length).toBeLessThanOrEqual(30);
  });
});
