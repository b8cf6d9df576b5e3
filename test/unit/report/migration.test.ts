import { describe, expect, test } from 'vitest';
import type { MigrationState, RunState, SideSwitch } from '../../../core/index.js';
import type { MigrationRunState } from '../../../core/kinds/major-upgrade/types.js';
import { migrationDetails } from '../../../core/kinds/major-upgrade/view.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { Summary } from '../../../activities/report/summary-schema.js';
import { renderText } from '../../../activities/report/text.js';
import { at, finishedRun, squeezed } from './fixture.js';
import { copyingRun, differingRun, migratedRun, mismatches, waitingRun } from './migration-fixture.js';
import { migrationLanes } from '../../../activities/report/kinds/major-upgrade/timeline.js';

const textOf = (state: RunState): string => renderText(summarize(state));
const htmlOf = (state: RunState): string => renderHtml(summarize(state), state);
const migrationOf = (state: RunState): NonNullable<Summary['migration']> => {
  const { migration } = summarize(state);
  if (!migration) throw new Error('the fixture is a migration');
  return migration;
};

const withMigration = (run: MigrationRunState, changes: Partial<MigrationState>): MigrationRunState => ({
  ...run,
  migration: { ...run.migration, ...changes },
});

describe('R-MIG-1, R-PROOF-1: summary.json of a major upgrade', () => {
  test('R-MIG-8: reports the indexes of a standby start only after all are checked', () => {
    const from = (reached: 'flowing' | 'checked') =>
      withMigration(migratedRun(), {
        standby: { node: 'db-4', reached, indexes: { checked: 5, rebuilt: 2 } },
      });
    expect(migrationOf(from('flowing')).standby).toEqual({ node: 'db-4' });
    expect(textOf(from('flowing'))).not.toContain('Indexes:');
    for (const text of [textOf(from('checked')), htmlOf(from('checked'))])
      expect(text).toMatch(/standby on db-4[^]*indexes(:|<\/dt>\s*<dd>)\D*5\D+3\D+2\b/i);
  });

  test('R-MIG-2: the evidence claims a result for all clients only if it was verified', () => {
    const verified = withMigration(migratedRun(), { sourceVerifiedBy: 'audit' });
    expect(textOf(verified)).toMatch(/all clients +.* cutover 2\n.*all clients +the WAL .*\n.*probe only/);
    const waived = withMigration(migratedRun(), { validations: [], foreignWrites: { source: ['<b>'] } });
    expect(textOf(waived)).toMatch(/fence bypassed +.* <b>\n(.*not verified.*\n){4}/);
    expect(htmlOf(waived)).toContain('accepted writes to &lt;b&gt;');
    expect(htmlOf(waived)).not.toContain('all clients');
  });

  test('names both workers after a takeover', () => {
    const run = migratedRun();
    const takeover = { silent: '41@ci-1', by: '7@ci-2' };
    const taken = withMigration(run, { switches: run.migration.switches.map((s) => ({ ...s, takeover })) });
    expect(Summary.parse(summarize(taken)).migration?.switches[0]?.takeover).toEqual(takeover);
    for (const shown of [
      textOf,
      htmlOf,
      (state: MigrationRunState) => JSON.stringify(migrationDetails(state)),
    ]) {
      expect(shown(taken)).toMatch(/7@ci-2 took over .*41@ci-1.* interrupted attempt/);
      expect(shown(run)).not.toContain('took over');
    }
  });

  test('includes the current state and all phases', () => {
    const run = migratedRun();
    expect(summarize(run)).toMatchObject({
      run: { kind: 'StorageMigration', target: 'orders-18' },
      migration: {
        phase: 'accepted',
        authority: 'destination',
        source: 'orders',
        destination: 'orders-18',
        phases: run.migration.phases,
        copy: { rows: 1_450_000, bytes: 98_566_144, ms: 10_900, ranges: 5, done: 5 },
      },
    });
  });

  test("includes each validation's position, counts and write pause", () => {
    const { cuts } = migrationOf(migratedRun());
    expect(cuts.map((c) => c.name)).toEqual([
      'export',
      'before-cutover-1',
      'cutover-1',
      'before-cutover-2',
      'cutover-2',
    ]);
    expect(cuts[1]).toEqual({
      name: 'before-cutover-1',
      position: '0/3000012',
      tables: 3,
      rows: 1_451_200,
      mismatches: 0,
      writePauseMs: 3.4,
      at: at(18.4),
      endedAt: at(20.6),
      differing: [],
      differences: [],
    });
  });

  test('R-MIG-3: lists each differing row with its table, kind, key and columns', () => {
    const [, cut] = migrationOf(differingRun()).cuts;
    expect(cut).toMatchObject({ name: 'before-cutover-1', mismatches: 3 });
    expect(cut?.differences).toEqual(mismatches);
    expect(cut?.differing).toEqual([
      { table: '"public"."orders"', rows: { source: 1_299_750, destination: 1_299_750 } },
    ]);
  });

  test("includes each cutover's write gap as measured by the worker and by the probe", () => {
    expect(migrationOf(migratedRun()).switches).toMatchObject([
      { direction: 'forward', writeGapMs: 46, measuredGapMs: 81, position: '0/40002B8', openedAt: at(28.61) },
      { direction: 'back', writeGapMs: 39, measuredGapMs: 58, result: 'done' },
      { direction: 'forward', writeGapMs: 52, measuredGapMs: 74 },
    ]);
  });

  test('R-PROOF-2: reports no gap for an unobserved, canceled or unfinished cutover', () => {
    const run = migratedRun();
    const unprobed = { ms: 400, from: at(61.2), to: at(61.6) };
    const unseen: RunState = { ...run, writes: run.writes && { ...run.writes, unobserved: [unprobed] } };
    expect(migrationOf(unseen).switches.map((s) => s.measuredGapMs)).toEqual([81, 58, undefined]);
    expect(migrationOf({ ...run, writes: undefined }).switches[0]).toMatchObject({
      writeGapMs: 46,
      measuredGapMs: undefined,
    });
    const [first] = run.migration.switches;
    if (!first) throw new Error('the fixture has switches');
    const begun = { direction: first.direction, validation: first.validation, startedAt: first.startedAt };
    const open = withMigration(run, {
      switches: [
        { ...begun, result: 'undone' },
        { ...begun, result: 'in-progress' },
      ],
    });
    expect(migrationOf(open).switches.map((s) => s.measuredGapMs)).toEqual([undefined, undefined]);
  });

  test('omits the duration of an unfinished copy and leaves node roles unchanged', () => {
    const summary = summarize(copyingRun());
    expect(summary.migration?.copy).toEqual({
      rows: 480_000,
      bytes: 32_505_856,
      ranges: 5,
      done: 2,
      ms: undefined,
    });
    expect(summary.nodes.map((n) => [n.id, n.roleBefore, n.roleAfter, n.version])).toEqual([
      ['a-1', 'source', 'source', '17.10'],
      ['a-2', 'source', 'source', '17.10'],
      ['a-3', 'source', 'source', '17.10'],
      ['b-1', 'destination', 'destination', '18.4'],
      ['b-2', 'destination', 'destination', '18.4'],
    ]);
  });

  test.each([
    ['done', migratedRun()],
    ['differing', differingRun()],
    ['copying', copyingRun()],
    ['waiting', waitingRun('accept')],
  ])('matches the schema in the state "%s"', (_, state) => {
    expect(Summary.safeParse(JSON.parse(JSON.stringify(summarize(state)))).error).toBeUndefined();
  });

  test('omits the major upgrade details for other runs', () => {
    expect(summarize(finishedRun()).migration).toBeUndefined();
    expect(textOf(finishedRun())).not.toMatch(/^(Major upgrade|Validations|Cutovers)/m);
    expect(htmlOf(finishedRun())).not.toMatch(
      /Major upgrade<|Validations<|Cutovers and rollbacks<|Data differences/,
    );
  });
});

describe('R-MIG-1: summary.txt of a major upgrade', () => {
  test('shows the versions, the active cluster and the phase durations', () => {
    const text = textOf(migratedRun());
    expect(text).toContain('orders: postgres 17.10 → 18.4 on orders-18  COMPLETED');
    expect(text).toMatch(/ a-1 +source +orders +17\.10 +retired\n/);
    expect(text).toMatch(/ b-2 +target +orders-18 +18\.4 +active cluster\n/);
    expect(squeezed(text)).toContain('Phase: accepted Active cluster: orders-18 (target)');
    expect(squeezed(text)).toContain('Copied: 1,450,000 rows, 94.0 MiB in 10.9 s, 5 chunks');
    expect(squeezed(text)).toContain('bootstrapping 03:52:14.000 11.1 s');
    expect(text).toMatch(/accepted +03:53:47\.000\n/);
    expect(text).not.toMatch(/pending|NaN|undefined/);
  });

  test('shows one row per validation and cutover', () => {
    const text = textOf(migratedRun());
    expect(squeezed(text)).toContain('export no differences 1,450,000 3 0/300000E 0 ms');
    expect(squeezed(text)).toMatch(
      /orders → orders-18 completed 46 ms 81 ms 03:52:39\.610 .* orders-18 → orders completed 39 ms 58 ms 03:53:02\.720/,
    );
  });

  test('R-MIG-3: shows the differing rows and columns', () => {
    const text = textOf(differingRun());
    expect(squeezed(text)).toContain('before-cutover-1 3 rows differ 1,450,000 3');
    expect(squeezed(text)).toContain('"public"."orders" id=4711 differs price 1.10 1.100 note NULL (empty)');
    expect(squeezed(text)).toContain('"public"."orders" id=4712 exists only on the source');
    expect(squeezed(text)).toContain('id=4713, note=<b>made by hand</b> exists only on the target');
  });

  test('shows the source as active and the progress during the copy', () => {
    const text = textOf(copyingRun());
    expect(text).toMatch(/ a-1 +source +orders +17\.10 +active cluster\n/);
    expect(text).toMatch(/ b-1 +target +orders-18 +18\.4\n/);
    expect(squeezed(text)).toContain('480,000 rows, 31.0 MiB so far, 2 of 5 chunks');
  });
});

describe('R-MIG-1: report.html of a major upgrade', () => {
  test('has phase and cluster lanes, cutover markers and three tables', () => {
    const page = htmlOf(migratedRun());
    for (const part of [
      'rollgate · major upgrade',
      '17.10 → 18.4 on orders-18',
      '<title>bootstrapping, 11.1 s from 03:52:14.000</title>',
      '<title>orders-18 is the active cluster, 23.1 s from 03:52:39.610</title>',
      '<title>orders is the active cluster, 9.6 s from 03:53:02.720</title>',
      'class="milestone cutover"',
      'Cutover orders → orders-18, write gap 81 ms, 03:52:39.610',
      'class="milestone cut-back"',
      'export compared 1,450,000 rows: no differences',
      'Major upgrade<',
      'Validations<',
      'Cutovers and rollbacks<',
      'no differences in 5 validations',
    ]) {
      expect(page).toContain(part);
    }
    expect(page).not.toMatch(/NaN|Infinity|undefined|Data differences|s-pending"><rect/);
  });

  test('R-MIG-3: shows differences in their own section and in the timeline', () => {
    const page = htmlOf(differingRun());
    expect(page).toMatch(/Data differences<[^]*price[^]*1\.100/);
    expect(page).toContain('class="milestone differs"');
    expect(page).toContain('3 rows differ');
    expect(page).toContain('&lt;b&gt;made by hand&lt;/b&gt;');
    expect(page).not.toContain('<b>made by hand');
    expect(page).toMatch(/class="tile bad"[^]{0,80}Rows that differ[^]{0,40}>3</);
  });

  test('shows the results of repeated steps and of the finalization in the plan', () => {
    const page = htmlOf(migratedRun());
    expect(page).toMatch(/<code>observe<\/code>[^]*?done, 2 attempts[^]*?<code>finalize<\/code>/);
    expect(page).toMatch(/<code>finalize<\/code>(?:(?!<\/tr>)[^])*>done</);
    expect(htmlOf(waitingRun('accept'))).not.toMatch(/<code>finalize<\/code>(?:(?!<\/tr>)[^])*>done</);
  });

  test('R-PROOF-2: shows a cutover gap tile unless it duplicates the longest write gap', () => {
    const run = migratedRun();
    const longer = { ms: 300, from: at(70), to: at(70.3) };
    const tile = /Cutover write gap[^]{0,40}>(\d+ ms)<[^]{0,60}longest of 3/;
    expect(tile.exec(htmlOf({ ...run, writes: undefined }))?.[1]).toBe('52 ms');
    const other = run.writes && { ...run.writes, writeGaps: [longer, ...run.writes.writeGaps] };
    expect(tile.exec(htmlOf({ ...run, writes: other }))?.[1]).toBe('81 ms');
    expect(htmlOf(run)).not.toContain('Cutover write gap');
  });

  test('keeps the source active after a canceled cutover', () => {
    const given: SideSwitch = {
      direction: 'forward' as const,
      validation: 'before-cutover-1@0/3000012',
      startedAt: at(28.3),
      result: 'undone',
    };
    const run = withMigration(waitingRun('cutover'), { switches: [given] });
    const page = htmlOf(run);
    expect(page).toContain('class="milestone given-up"');
    expect(page).toContain('>canceled<');
    expect(page).not.toContain('orders-18 is the active cluster');
    expect(squeezed(textOf(run))).toContain('orders → orders-18 canceled');
  });

  test('tells the approver how the step can be rolled back', () => {
    expect(htmlOf(waitingRun('cutover'))).toContain('switching back');
    expect(htmlOf(waitingRun('cutover/2'))).toContain('switching back');
    expect(htmlOf(waitingRun('accept'))).toContain('cannot be rolled back');
  });

  test('escapes all text', () => {
    const evil = `"><img src=x onerror=alert(1)>'&`;
    const run = differingRun();
    const [first, second] = run.migration.validations;
    const [move] = migratedRun().migration.switches;
    if (!first || !second || !move) throw new Error('the fixture has validations');
    const page = htmlOf({
      ...withMigration(run, {
        validations: [
          { ...first, id: evil, cut: evil, position: { offset: 1, text: evil } },
          {
            ...second,
            cut: evil,
            differing: [
              {
                table: evil,
                rows: { source: 1, destination: 1 },
                mismatches: [
                  {
                    table: evil,
                    kind: 'differs',
                    key: { [evil]: evil },
                    columns: [{ name: evil, source: evil, destination: evil }],
                  },
                ],
              },
            ],
          },
        ],
        switches: [{ ...move, validation: evil, position: { offset: 1, text: evil } }],
      }),
      spec: { ...run.spec, migration: { ...run.spec.migration, source: evil, destination: evil } },
    });
    expect(page).not.toContain('<img');
  });
});

test('R-MIG-1: the active cluster changes at each cutover and rollback', () => {
  expect(migrationLanes(migrationOf(migratedRun()), at(0), at(99))[1]?.spans).toMatchObject([
    { label: 'orders', from: at(0), to: at(28.61) },
    { label: 'orders-18', from: at(28.61), to: at(51.72) },
    { label: 'orders', from: at(51.72), to: at(61.33) },
    { label: 'orders-18', from: at(61.33), to: at(99) },
  ]);
});
