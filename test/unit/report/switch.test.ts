import { describe, expect, test } from 'vitest';
import type { RunState } from '../../../core/index.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { raised, switchedRun } from './etcd-fixture.js';
import { at, finishedRun, squeezed } from './fixture.js';
import { running } from '../../support/status.js';

const textOf = (state: RunState): string => renderText(summarize(state));
const htmlOf = (state: RunState): string => renderHtml(summarize(state), state);

const downgrade: RunState['switches'][number] = {
  group: 'default',
  from: '3.6',
  to: '3.5',
  how: 'lower',
  predicates: [],
  clearedAt: at(44),
  nodesAtLevel: [],
};

describe('R-SWITCH-2: reports of version switches', () => {
  test('includes all switches and the last switch in summary.json', () => {
    const summary = summarize(switchedRun(raised, downgrade));
    expect(summary.switches).toEqual([raised, { ...downgrade, at: undefined }]);
    expect(summary.switch).toEqual(summary.switches[1]);
    expect(summarize(switchedRun()).switch).toMatchObject({
      from: '3.5',
      to: '3.6',
      at: at(43),
      nodesAtLevel: ['pg-1', 'pg-2', 'pg-3'],
    });
    expect(summarize(finishedRun())).toMatchObject({ switch: undefined, switches: [], backups: [] });
  });

  test('reports an undetermined feature level as unknown', () => {
    expect(summarize(switchedRun({ ...raised, from: '' })).switch?.from).toBe('unknown');
  });

  test('R-SWITCH-1: shows the time, nodes and preconditions in summary.txt', () => {
    const text = textOf(switchedRun());
    expect(squeezed(text)).toContain('Reached on all nodes: 03:52:54.000 UTC Reported by: pg-1, pg-2, pg-3');
    expect(squeezed(text)).toContain(
      '3.5 → 3.6 completed Method: takes effect when the last node is upgraded Preconditions met: 03:52:41.100',
    );
    expect(squeezed(text)).toContain(
      'cluster-healthy pg-1, pg-2, pg-3 answer and serve 03:52:40.950 all-on-target pg-2, pg-3 report their target version 03:52:40.950',
    );
    expect(textOf(finishedRun())).not.toMatch(/level|version switch/i);
  });

  test('reports a level that was not reached and preconditions that were not met', () => {
    const run = switchedRun(downgrade);
    expect(squeezed(textOf({ ...run, status: running() }))).toContain(
      'Reached on all nodes: not reached yet',
    );
    expect(squeezed(textOf(run))).toMatch(/3\.6 → 3\.5 preconditions met Method: downgrade .* NOT REACHED/);
    const open = { ...raised, at: undefined, clearedAt: undefined, nodesAtLevel: [] };
    expect(squeezed(textOf(switchedRun(open)))).toMatch(/preconditions not met .* NOT REACHED/);
    const page = htmlOf(switchedRun(open));
    expect(page).toContain('>preconditions not met<');
    expect(page).not.toMatch(/class="milestone|chip w-reached/);
    expect(htmlOf(switchedRun(downgrade))).toMatch(/chip w-cleared[^]*downgrade[^]*NOT REACHED/);
  });

  test('names the shard in a sharded cluster', () => {
    const run = switchedRun();
    const [first, ...rest] = run.nodes;
    if (!first) throw new Error('the fixture has nodes');
    expect(squeezed(textOf({ ...run, nodes: [{ ...first, group: 'other' }, ...rest] }))).toContain(
      '3.5 → 3.6 in shard default completed',
    );
  });

  test('adds a section and timeline markers to report.html', () => {
    const page = htmlOf(switchedRun());
    for (const part of [
      'Version switch<',
      'chip w-reached',
      'pg-2, pg-3 report their target version',
      'version switch 3.5 → 3.6, 03:52:41.100',
      'Feature level 3.6 reported by pg-1, pg-2, pg-3, 03:52:54.000',
      'Feature level reached on all nodes',
    ]) {
      expect(page).toContain(part);
    }
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
    expect(htmlOf(finishedRun())).not.toMatch(/Version switch|class="milestone/);
    expect(htmlOf(switchedRun(raised, downgrade))).toContain('Version switches<');
  });
});

describe('R-PROOF-1: reports of backups', () => {
  test("shows each backup's path, contents and digest", () => {
    const run = switchedRun();
    expect(summarize(run).backups).toEqual(run.backups);
    const text = textOf(run);
    expect(squeezed(text)).toContain('before-start 236.0 KiB 03:52:11.600 Contents: revision 770, 772 keys');
    const page = htmlOf(run);
    for (const { name, path, sha256 } of run.backups) {
      for (const part of [name, path, sha256]) {
        expect(text).toContain(part);
        expect(page).toContain(part);
      }
    }
    expect(htmlOf(finishedRun())).not.toContain('Backups<');
  });
});

describe('R-ROLL-7: a switchover by leadership transfer', () => {
  test('is reported without a fencing phase', () => {
    expect(summarize(switchedRun()).switchovers[0]).toMatchObject({ how: 'transfer', fencedAt: undefined });
    const text = textOf(switchedRun());
    expect(squeezed(text)).toContain('(no node was stopped) New leader since: 03:52:40.140');
    expect(text).not.toContain('fenced at');
    const page = htmlOf(switchedRun());
    expect(page).toMatch(/and transfer <b>1\.1 s[^]*Verification <b>760 ms/);
    expect(page).toContain('finished at 03:52:40.900');
    expect(page).not.toMatch(/primary fenced at|Fencing/);
    expect(htmlOf(finishedRun())).toContain('Fencing');
  });
});
