import { describe, expect, it } from 'vitest';
import { nextStage, type NextStage } from '../../../core/kinds/cluster-formation/next-stage.js';
import { planFormation } from '../../../core/kinds/cluster-formation/plan.js';
import type { FormationPlanInput } from '../../../core/kinds/cluster-formation/refusals.js';
import type { ArtifactReport, Plan } from '../../../core/plan/plan.js';
import type { Member, StandaloneView } from '../../../core/ports/data-system.js';
import type { DataMode, ModeRecord } from '../../../core/ports/node/data.js';
import type { FormationView } from '../../../core/kinds/cluster-formation/activities.js';
import { ClusterFormationSpec, type FormationStage } from '../../../core/kinds/cluster-formation/spec.js';
import { ClusterSpec, formationStages } from '../../../core/spec.js';
import { known, unknown } from '../../../core/view.js';
import { unread, levelRules, node, observedAt, sampleView, sha256 } from './sample.js';

const ids = ['pg-1', 'pg-2', 'pg-3'] as const;
const version = '3.6.1';

const formationSpec = (change: Record<string, unknown> = {}): ClusterFormationSpec =>
  ClusterFormationSpec.parse({
    name: 'orders-cluster',
    cluster: 'orders',
    seed: 'pg-1',
    version,
    expand: ['pg-2', 'pg-3'],
    ...change,
  });

const clusterSpec = (): ClusterSpec =>
  ClusterSpec.parse({
    name: 'orders',
    system: 'sample',
    nodes: ids.map((id) => ({ id, address: `${id}.example:2379`, host: { kind: 'sample' } })),
    artifacts: { [version]: { path: '/opt/new', sha256: 'a'.repeat(64) } },
  });

const record = (mode: DataMode, checkpoint = 'some'): ModeRecord => ({
  mode,
  checkpoint,
  runId: 'r-1',
  at: observedAt,
  resumeHint: 'rollgate form init -f FILE',
});

/** Builds the view of a standalone node that passes all checks. */
const standalone = (change: Partial<StandaloneView> = {}): StandaloneView => ({
  mode: 'standalone',
  running: known(true),
  series: known('3.6'),
  members: known(['pg-1']),
  coherent: known(true),
  bytes: known(1000),
  freeBytes: known(1_000_000),
  content: known('revision 7, 5 keys'),
  ...change,
});

const empty = { 'pg-2': known(true), 'pg-3': known(true) };

const ofMode = (mode: DataMode | undefined, change: Partial<FormationView> = {}): FormationView => ({
  mode: known(mode === undefined ? undefined : record(mode)),
  empty,
  standalone: standalone(),
  ...change,
});

type Entry = string | Partial<Member>;

const member = (entry: Entry): Member => {
  const given: Partial<Member> = typeof entry === 'string' ? { node: entry } : entry;
  return { id: `id-of-${given.node ?? 'nobody'}`, role: 'voter', started: true, node: undefined, ...given };
};

/** Builds the view of a formed cluster. The leader defaults to the first member. */
function formed(entries: readonly Entry[], leader?: string): FormationView {
  const members = entries.map(member);
  const nodes = members.flatMap((m) => (m.node === undefined ? [] : [m.node]));
  return {
    mode: known(record('cluster', 'serving')),
    members: known(members),
    view: sampleView({}, { primaries: [leader ?? nodes[0] ?? ''], nodes: nodes.map((id) => node(id)) }),
    empty,
  };
}

const artifacts = (
  state: ArtifactReport['state'] = { kind: 'ok', sha256: 'a'.repeat(64) },
): ArtifactReport[] => ids.map((id) => ({ node: id, version, state }));

const planInput = (change: Partial<FormationPlanInput> = {}): FormationPlanInput => ({
  cluster: clusterSpec(),
  formation: formationSpec(),
  stages: formationStages,
  view: ofMode(undefined),
  artifacts: artifacts(),
  capabilities: { formation: true, switchover: 'transfer', probe: true, backup: true },
  rules: levelRules,
  observedAt,
  digest: sha256,
  ...change,
});

const plan = (change: Partial<FormationPlanInput> = {}): Plan => planFormation(planInput(change));
const stepIds = (made: Plan): string[] => made.steps.map((s) => s.id);
const whole = formationSpec({ leader: 'pg-2', remove: ['pg-1'] });

describe('R-FORM-1, R-FORM-3: the next stage depends only on the data and the member list', () => {
  const cases: readonly (readonly [string, FormationView, ClusterFormationSpec, NextStage])[] = [
    ['initializes a node without a mode file', ofMode(undefined), whole, { stage: 'init', node: 'pg-1' }],
    ['resumes init in preparing mode', ofMode('preparing'), whole, { stage: 'init', node: 'pg-1' }],
    ['serves a seeded node', ofMode('seeded'), whole, { stage: 'serve', node: 'pg-1' }],
    ['expands a single-member cluster', formed(['pg-1']), whole, { stage: 'expand', node: 'pg-2' }],
    [
      'continues adding a learner after an interruption',
      formed(['pg-1', { node: 'pg-2', role: 'learner', started: false }]),
      whole,
      { stage: 'expand', node: 'pg-2' },
    ],
    [
      'adds nodes in spec order',
      formed(['pg-1']),
      formationSpec({ expand: ['pg-3', 'pg-2'] }),
      { stage: 'expand', node: 'pg-3' },
    ],
    [
      'adds the next node after a promotion',
      formed(['pg-1', 'pg-2']),
      whole,
      { stage: 'expand', node: 'pg-3' },
    ],
    [
      'transfers leadership once all members vote',
      formed(['pg-1', 'pg-2', 'pg-3']),
      whole,
      { stage: 'transfer-leader', node: 'pg-2', from: 'pg-1' },
    ],
    [
      'removes members after the leadership transfer',
      formed(['pg-1', 'pg-2', 'pg-3'], 'pg-2'),
      whole,
      { stage: 'remove-member', node: 'pg-1', leads: false },
    ],
    [
      'removes the current leader if the spec names no leader',
      formed(['pg-1', 'pg-2', 'pg-3']),
      formationSpec({ remove: ['pg-1'] }),
      { stage: 'remove-member', node: 'pg-1', leads: true },
    ],
    ['completes after the last stage', formed(['pg-2', 'pg-3'], 'pg-2'), whole, { stage: 'complete' }],
    [
      'does not add a removed member again',
      formed(['pg-1', 'pg-2']),
      formationSpec({ remove: ['pg-3'] }),
      { stage: 'complete' },
    ],
  ];

  it.each(cases)('%s', (_what, view, formation, next) => {
    expect(nextStage(view, formation, formationStages)).toEqual(next);
  });

  it('runs only requested stages whose prerequisites are met', () => {
    const asked = (stages: readonly FormationStage[], view: FormationView) => nextStage(view, whole, stages);
    expect(asked(['serve'], ofMode('preparing'))).toEqual({ stage: 'complete' });
    expect(asked(['init'], ofMode('seeded'))).toEqual({ stage: 'complete' });
    expect(asked(['expand'], ofMode('seeded'))).toEqual({ stage: 'complete' });
    const three = formed(['pg-1', 'pg-2', 'pg-3']);
    expect(asked(['expand'], three)).toEqual({ stage: 'complete' });
    expect(asked(['remove-member'], three)).toEqual({ stage: 'remove-member', node: 'pg-1', leads: true });
  });

  it('is stuck if the mode, members or leader are unknown', () => {
    const at = (view: FormationView) => nextStage(view, whole, formationStages);
    expect(at({ mode: unread, empty })).toMatchObject({
      stage: 'stuck',
      message: /pg-1: permission denied/,
    });
    expect(at({ ...formed(['pg-1']), members: unread })).toMatchObject({
      stage: 'stuck',
      message: expect.stringContaining('permission denied') as string,
    });
    const two = formed(['pg-1', 'pg-2', 'pg-3']);
    const split = sampleView({}, { primaries: ['pg-1', 'pg-2'] });
    expect(at({ ...two, view: split })).toMatchObject({ stage: 'stuck' });
    expect(at({ ...two, view: sampleView({}, { primaries: [] }) })).toMatchObject({
      stage: 'stuck',
      message: /member list.*leader/,
    });
  });
});

describe('R-PLAN-1: planning a formation', () => {
  it('plans all stages for a standalone node and starts the probe after serve', () => {
    const made = plan({ formation: whole });
    expect(made.kind).toBe('possible');
    expect(made.refusals).toEqual([]);
    expect(stepIds(made)).toEqual([
      'init/pg-1',
      'serve/pg-1',
      'prepare',
      'expand/pg-2',
      'expand/pg-3',
      'transfer-leader/pg-2',
      'remove-member/pg-1',
      'finish',
    ]);
    // Rollback is free until the seed replaces the standalone node. After that, only its retained data
    // remains.
    expect(made.steps[0]?.reversibility).toBe('free');
    expect(made.pointOfNoReturn).toBe('serve/pg-1');
    expect(made.steps[0]?.gates).toContain('seed-verified');
    expect(made.steps.find((s) => s.id === 'expand/pg-2')?.gates).toContain('learner-caught-up');
    expect(made.nodes).toMatchObject([
      { id: 'pg-1', role: 'standalone' },
      { id: 'pg-2', role: 'none' },
      { id: 'pg-3', role: 'none' },
    ]);
    expect(made.means).toEqual({ switchover: 'transfer', backup: true });
    expect(made.clientImpact).toEqual([/pg-1 .*unavailable.*init.*serve/]);
  });

  it('plans only the requested stages that remain', () => {
    expect(stepIds(plan({ stages: ['init'] }))).toEqual(['init/pg-1', 'finish']);
    expect(stepIds(plan({ stages: ['init'], view: ofMode('preparing') }))).toEqual(['init/pg-1', 'finish']);
    expect(stepIds(plan({ stages: ['serve'], view: ofMode('seeded') }))).toEqual(['serve/pg-1', 'finish']);
    const begun = formed(['pg-1', 'pg-2']);
    expect(stepIds(plan({ stages: ['expand'], view: begun }))).toEqual(['prepare', 'expand/pg-3', 'finish']);
    expect(stepIds(plan({ stages: ['init', 'serve'], view: ofMode('preparing') }))).toEqual([
      'init/pg-1',
      'serve/pg-1',
      'finish',
    ]);
    const three = formed(['pg-1', 'pg-2', 'pg-3']);
    const removal = plan({ stages: ['remove-member'], formation: whole, view: three });
    expect(stepIds(removal)).toEqual(['prepare', 'remove-member/pg-1', 'finish']);
  });

  it('has nothing to do if the requested stages are complete', () => {
    const view = formed(['pg-2', 'pg-3'], 'pg-2');
    const made = plan({ formation: whole, view });
    expect(made).toMatchObject({ kind: 'done', steps: [], refusals: [] });
    expect(plan({ stages: ['init'], view }).kind).toBe('done');
    expect(plan({ stages: ['init'], view: ofMode('seeded') }).kind).toBe('done');
  });

  it('R-SAGA-3: requires approval before named steps or the first step', () => {
    const before = (names: readonly string[], view = ofMode(undefined)) =>
      plan({ formation: formationSpec({ approvals: { before: names } }), view })
        .steps.filter((s) => s.approval)
        .map((s) => s.id);
    expect(before([])).toEqual([]);
    expect(before(['start'])).toEqual(['init/pg-1']);
    expect(before(['start'], formed(['pg-1']))).toEqual(['prepare']);
    expect(before(['expand/pg-3', 'init/pg-1'])).toEqual(['init/pg-1', 'expand/pg-3']);
    // The names of completed steps remain valid.
    expect(before(['init/pg-1', 'expand/pg-2'], formed(['pg-1', 'pg-2']))).toEqual([]);
  });

  it('hashes decisions, but not the time or incidental observations', () => {
    const hash = (change: Partial<FormationPlanInput> = {}): string => plan(change).hash;
    const base = hash();
    expect(base).toMatch(/^[0-9a-f]{16}$/);
    expect(hash({ observedAt: '2027-01-01T00:00:00.000Z' })).toBe(base);
    expect(hash({ view: ofMode(undefined, { standalone: standalone({ bytes: known(2000) }) }) })).toBe(base);
    const others = [
      hash({ formation: formationSpec({ expand: ['pg-3', 'pg-2'] }) }),
      hash({ formation: formationSpec({ learnerLag: 5 }) }),
      hash({ stages: ['init'] }),
      hash({ view: ofMode('seeded') }),
      hash({ cluster: { ...clusterSpec(), settings: { token: 'other' } } }),
      hash({ view: ofMode(undefined, { standalone: standalone({ coherent: known(false) }) }) }),
    ];
    expect(new Set([base, ...others]).size).toBe(others.length + 1);
  });
});

describe('R-PLAN-2: a refused formation plan has a code, a remedy and no steps', () => {
  interface Refused {
    readonly change: Partial<FormationPlanInput>;
    readonly node?: string;
    readonly says: string | RegExp;
    readonly remedy: string | RegExp;
  }
  const seen = (change: Partial<StandaloneView>): Partial<FormationPlanInput> => ({
    view: ofMode(undefined, { standalone: standalone(change) }),
  });

  const cases: readonly (readonly [string, Refused])[] = [
    [
      'FORMATION_UNSUPPORTED',
      {
        change: { capabilities: { formation: false, switchover: 'transfer', probe: true, backup: true } },
        says: /sample/,
        remedy: 'rollgate grow',
      },
    ],
    [
      'FORMATION_UNSUPPORTED',
      {
        change: { serviceManagedNode: 'n-1' },
        node: 'n-1',
        says: /"local".*n-1/,
        remedy: 'rollgate grow',
      },
    ],
    [
      'MODE_UNKNOWN',
      {
        change: { view: { mode: unread, empty } },
        node: 'pg-1',
        says: /pg-1: permission denied/,
        remedy: /rollgate-mode\.json/,
      },
    ],
    [
      'STAGE_TOO_EARLY',
      {
        change: { stages: ['serve'] },
        node: 'pg-1',
        says: /init .*serve .*pg-1 .*standalone/,
        remedy: 'rollgate form init',
      },
    ],
    [
      'STAGE_TOO_EARLY',
      {
        change: { stages: ['expand'], view: ofMode('seeded') },
        node: 'pg-1',
        says: /serve .*expand .*pg-1 .*seeded/,
        remedy: 'rollgate form serve',
      },
    ],
    [
      'UNKNOWN_NODE',
      {
        change: { formation: formationSpec({ expand: ['pg-2', 'pg-9'] }) },
        node: 'pg-9',
        says: /expand .*pg-9.*orders/,
        remedy: 'pg-1, pg-2, pg-3',
      },
    ],
    [
      'UNKNOWN_NODE',
      {
        change: { formation: formationSpec({ leader: 'pg-8' }) },
        node: 'pg-8',
        says: /leader .*pg-8/,
        remedy: 'add pg-8 to the cluster file',
      },
    ],
    [
      'UNKNOWN_NODE',
      {
        change: { formation: formationSpec({ expand: ['pg-1'] }) },
        node: 'pg-1',
        says: /expand .*pg-1.*seed/,
        remedy: /pg-1 .*expand/,
      },
    ],
    [
      'NO_MEMBER_LEFT',
      {
        change: {
          formation: formationSpec({ expand: ['pg-2'], remove: ['pg-1', 'pg-2'] }),
          stages: ['init'],
        },
        says: /remove .*every member/,
        remedy: /at least one/,
      },
    ],
    [
      'TOO_FEW_MEMBERS',
      {
        change: { formation: formationSpec({ expand: ['pg-2'], remove: ['pg-1'] }) },
        node: 'pg-1',
        says: /pg-1 .*2-member/,
        remedy: /three members/,
      },
    ],
    [
      'SEED_UNKNOWN',
      {
        change: { view: { mode: known(undefined), empty } },
        node: 'pg-1',
        says: /pg-1 .*inspected/,
        remedy: /plan again/,
      },
    ],
    [
      'SEED_UNKNOWN',
      {
        change: seen({ coherent: unread, bytes: unknown('no such directory') }),
        node: 'pg-1',
        says: /integrity \(permission denied\).*size \(no such directory\)/,
        remedy: /read access/,
      },
    ],
    [
      'SEED_INCOHERENT',
      {
        change: seen({ coherent: known(false) }),
        node: 'pg-1',
        says: /pg-1 .*corrupt/,
        remedy: 'from a backup',
      },
    ],
    [
      'NOT_STANDALONE',
      {
        change: seen({ members: known(['pg-1', 'x', 'y']) }),
        node: 'pg-1',
        says: /3 members.*pg-1, x, y/,
        remedy: /existing cluster/,
      },
    ],
    [
      'NOT_STANDALONE',
      {
        change: seen({ members: known([]) }),
        node: 'pg-1',
        says: /(0|no) members/,
        remedy: /data directory/,
      },
    ],
    [
      'VERSION_MISMATCH',
      {
        change: seen({ series: known('3.5') }),
        node: 'pg-1',
        says: /pg-1 .*3\.5.*3\.6\.1/,
        remedy: /3\.5/,
      },
    ],
    [
      'DISK_TOO_SMALL',
      {
        change: seen({ bytes: known(1000), freeBytes: known(2999) }),
        node: 'pg-1',
        says: /2999 bytes.*3000/,
        remedy: /disk space/,
      },
    ],
    [
      'NO_QUORUM',
      {
        change: { view: { ...formed(['pg-1']), members: unread } },
        says: /member list: permission denied/,
        remedy: /leader/,
      },
    ],
    [
      'FOREIGN_MEMBER',
      {
        change: { view: formed(['pg-1', {}]) },
        says: /id-of-nobody .*orders/,
        remedy: /cluster file/,
      },
    ],
    [
      'TARGET_NOT_EMPTY',
      {
        change: { view: ofMode(undefined, { empty: { ...empty, 'pg-3': known(false) } }) },
        node: 'pg-3',
        says: 'the data directory of pg-3 is not empty',
        remedy: /Move/,
      },
    ],
    [
      'TARGET_NOT_EMPTY',
      {
        change: { view: ofMode(undefined, { empty: { ...empty, 'pg-2': unread } }) },
        node: 'pg-2',
        says: 'permission denied',
        remedy: /empty.*read/,
      },
    ],
    [
      'ARTIFACT_MISMATCH',
      {
        change: {
          artifacts: artifacts({ kind: 'differs', expected: 'a'.repeat(64), actual: 'b'.repeat(64) }),
          formation: formationSpec({ expand: [] }),
        },
        node: 'pg-1',
        says: /b{64}.*cluster file.*a{64}/,
        remedy: /3\.6\.1 .*pg-1/,
      },
    ],
    [
      'ARTIFACT_ABSENT',
      {
        change: {
          artifacts: artifacts({ kind: 'absent', path: '/opt/new' }),
          view: formed(['pg-1', 'pg-2']),
        },
        node: 'pg-3',
        says: /\/opt\/new/,
        remedy: 'on the host of pg-3',
      },
    ],
    [
      'PROBE_UNSUPPORTED',
      {
        change: { capabilities: { formation: true, switchover: 'transfer', probe: false, backup: true } },
        says: /probe.*sample/,
        remedy: 'probe.enabled to false',
      },
    ],
    [
      'HOST_FILES',
      {
        change: {
          rehearsed: [
            { code: 'HOST_FILES', node: 'pg-2', message: 'the disk is full', remedy: 'Make room.' },
            { code: 'X', node: 'pg-3', message: 'accepted', remedy: '', acceptAs: 'x' },
          ],
          formation: formationSpec({ accept: ['x'] }),
        },
        node: 'pg-2',
        says: 'the disk is full',
        remedy: 'Make room.',
      },
    ],
    [
      'UNKNOWN_STEP',
      {
        change: { formation: formationSpec({ approvals: { before: ['replace/pg-2'] } }) },
        says: /approvals\.before .*replace\/pg-2/,
        remedy: 'init/pg-1, serve/pg-1, expand/pg-2, expand/pg-3',
      },
    ],
  ];

  it.each(cases)('%s', (code, { change, node, says, remedy }) => {
    const made = plan(change);
    expect(made).toMatchObject({ kind: 'refused', steps: [] });
    expect(made.refusals.map((r) => r.code)).toEqual([code]);
    const [refusal] = made.refusals;
    expect(refusal?.node).toBe(node);
    expect(refusal?.message).toMatch(says);
    expect(refusal?.remedy).toMatch(remedy);
  });

  it('allows a nonempty data directory on a learner from an interrupted run', () => {
    const view = formed(['pg-1', { node: 'pg-2', role: 'learner' }]);
    const made = plan({ view: { ...view, empty: { ...empty, 'pg-2': known(false) } } });
    expect(made.kind).toBe('possible');
    expect(stepIds(made)).toContain('expand/pg-2');
  });
});
