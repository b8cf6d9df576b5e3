import { describe, expect, test } from 'vitest';
import { endedAtOf, type RunState } from '../../../core/index.js';
import { renderHtml } from '../../../activities/report/html/run.js';
import { placeMilestones } from '../../../activities/report/html/timeline/milestones.js';
import { summarize } from '../../../activities/report/summarize.js';
import { renderText } from '../../../activities/report/text.js';
import { formedRun, seededRun } from './etcd-fixture.js';
import { at, finishedRun, squeezed } from './fixture.js';
import { withOutcome, running } from '../../support/status.js';

const textOf = (state: RunState): string => renderText(summarize(state));
const htmlOf = (state: RunState): string => renderHtml(summarize(state), state);

/** Returns a run whose plan was refused before the seed was inspected. */
function unseen(): RunState {
  const run = seededRun();
  return {
    ...withOutcome(run, 'failed', endedAtOf(run)),
    formation: { mode: 'standalone', checkpoint: '', checkpoints: [], token: 'config-1' },
  };
}

describe('R-FORM-3: summary.json of a cluster formation', () => {
  test('includes the mode, checkpoints, snapshot and path of the original data', () => {
    const run = formedRun();
    expect(summarize(run)).toMatchObject({
      run: { kind: 'ClusterFormation', target: '3.6.16' },
      seed: 'etcd-1',
      mode: 'cluster',
      checkpoint: 'member-added/etcd-3',
      checkpoints: run.formation.checkpoints,
      keptStandalone: '/srv/config/etcd-1/data.standalone-1',
      snapshot: { content: 'revision 1001, 1000 keys', bytes: 20_512 },
    });
  });

  test('omits the mode if it was never read', () => {
    expect(summarize(unseen())).toMatchObject({ mode: undefined, checkpoint: undefined, checkpoints: [] });
    expect(summarize(unseen()).nodes[0]?.roleAfter).toBe('unknown');
    expect(squeezed(textOf(unseen()))).toContain('Mode: unknown Checkpoint: none');
  });

  test('omits the formation fields for a rolling upgrade', () => {
    const summary = JSON.stringify(summarize(finishedRun()));
    expect(summary).not.toMatch(/"(seed|stages|mode|checkpoints?|snapshot|keptStandalone)"/);
  });

  const measured: [string, RunState][] = [
    ['measured', formedRun()],
    ['missing', { ...formedRun(), writes: undefined }],
    ['off', seededRun()],
    ['off', unfinished(seededRun())],
    ['off', { ...unfinished(formedRun()), direction: 'back', steps: [], timeline: [] }],
    ['pending', unfinished(formedRun())],
    ['pending', { ...unfinished(formedRun()), steps: [], timeline: [] }],
  ];
  test.each(measured)('R-PROOF-2: measurement is %s', (measurement, state) => {
    expect(summarize(state).measurement).toBe(measurement);
  });

  test('R-PROOF-2: reports missing results if a probe was started', () => {
    const run = seededRun();
    const probe = { at: at(2), kind: 'probe', text: 'the probe writes with 1 writers' } as const;
    expect(summarize({ ...run, timeline: [...run.timeline, probe] }).measurement).toBe('missing');
  });
});

describe('R-FORM-3: summary.txt of a cluster formation', () => {
  test('shows the goal, the state and the time of each checkpoint', () => {
    const text = textOf(formedRun());
    expect(text).toContain('config: etcd 3.6.16, convert etcd-1 to a cluster  COMPLETED');
    expect(squeezed(text)).toContain('etcd-1 standalone → voter 3.6.16 3.6.16 complete');
    expect(squeezed(text)).toContain('etcd-2 none → voter 3.6.16 3.6.16 complete');
    expect(squeezed(text)).toContain('Mode: cluster Checkpoint: member-added/etcd-3');
    expect(squeezed(text)).toContain('mode-preparing-written 03:52:11.500');
    expect(squeezed(text)).toContain('member-added/etcd-3 03:52:25.000');
    expect(text).toContain('kept at /srv/config/etcd-1/data.standalone-1');
    expect(text).not.toContain('3.6.16 → 3.6.16');
  });

  test('shows a seed that is not serving yet and nodes that are not members', () => {
    const text = textOf(seededRun());
    expect(squeezed(text)).toMatch(/etcd-1 standalone → seeded 3\.6\.16 \S+ upgrading/);
    expect(text).toMatch(/etcd-2 +none +3\.6\.16 +pending\n/);
    expect(text).toContain('not measured: the write probe did not run');
  });

  test('shows no version change in a rollback', () => {
    const run = seededRun();
    const text = textOf({
      ...withOutcome(run, 'rolled-back', endedAtOf(run)),
      direction: 'back',
      formation: { mode: 'standalone', checkpoint: '', checkpoints: [], token: 'config-1' },
    });
    expect(text).toContain('etcd 3.6.16, revert etcd-1 to a standalone node  ROLLED-BACK');
    expect(text).toMatch(/etcd-1 +standalone +3\.6\.16 /);
    expect(text).not.toMatch(/remained on|back to 3/);
  });
});

describe('R-FORM-3: report.html of a cluster formation', () => {
  test('has a formation section and checkpoints in the timeline', () => {
    const page = htmlOf(formedRun());
    for (const part of [
      'rollgate · cluster formation',
      'Cluster formation<',
      'Checkpoint seed-verified, 03:52:13.800',
      'class="milestone checkpoint"',
      'hash 1084519789 at revision 1001, never compacted',
      '/srv/config/etcd-1/data.standalone-1',
    ]) {
      expect(page).toContain(part);
    }
    expect(page).not.toMatch(/NaN|Infinity|undefined/);
    expect(htmlOf(seededRun())).not.toMatch(/NaN|Infinity|undefined/);
    expect(htmlOf(finishedRun())).not.toMatch(/Cluster formation<|cluster formation/);
  });

  test('escapes all text of version switches, backups and the formation', () => {
    const evil = `"><img src=x onerror=alert(1)>'&`;
    const run = formedRun();
    const page = htmlOf({
      ...run,
      spec: { ...run.spec, formation: { ...run.spec.formation, seed: evil } },
      formation: {
        ...run.formation,
        checkpoint: evil,
        checkpoints: [{ name: evil, at: at(1) }],
        kept: evil,
        snapshot: { path: evil, sha256: evil, bytes: 1, content: evil, hash: evil },
      },
      switches: [
        {
          group: evil,
          from: evil,
          to: evil,
          how: 'lower',
          clearedAt: at(2),
          at: at(3),
          nodesAtLevel: [evil],
          predicates: [{ name: evil, observed: evil, at: at(1) }],
        },
      ],
      backups: [{ name: evil, content: evil, path: evil, sha256: evil, bytes: 1, at: at(1) }],
    });
    expect(page).not.toContain('<img');
  });
});

describe('R-FORM-3: milestone labels', () => {
  const mark = (at: string, name: string) => ({
    at,
    name,
    mark: { style: '', shape: '', legend: '' },
    title: name,
  });
  const spot = (iso: string): number => Number(iso);

  test('places labels without overlap', () => {
    const rows = placeMilestones(
      [mark('100', 'mode-preparing-written'), mark('110', 'snapshot-saved'), mark('500', 'serving')],
      spot,
    ).map((p) => p.row);
    expect(rows).toEqual([0, 1, 0]);
  });

  test('places a label to the left of its marker at the right edge', () => {
    const [last] = placeMilestones([mark('1060', 'member-removed/etcd-1')], spot);
    expect(last?.side).toBe('left');
  });

  test('keeps the marker but omits a label that does not fit', () => {
    const all = placeMilestones(
      Array.from({ length: 9 }, (_, i) => mark(String(100 + i), 'member-added/etcd-2')),
      spot,
    );
    expect(all.map((p) => p.side)).toEqual([
      ...Array.from({ length: 6 }, () => 'right'),
      ...Array.from({ length: 3 }, () => undefined),
    ]);
  });
});

function unfinished<S extends RunState>(run: S): S {
  return { ...run, status: running('forming'), writes: undefined };
}
