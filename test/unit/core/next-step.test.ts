import { describe, expect, it } from 'vitest';
import {
  nextStep,
  type NextStep,
  initialLevelChange,
  levelRiseByLastNode,
} from '../../../core/kinds/rolling-upgrade/next-step.js';
import type { NodeProgress } from '../../../core/run/state.js';
import { type ClusterView, type GroupView, known } from '../../../core/view.js';
import { unread, ids, type LevelOptions, leveledView } from './sample.js';

const [low, high] = ['3.5.9', '3.6.1'];
const all = (version: string): Record<string, string> => Object.fromEntries(ids.map((id) => [id, version]));

const next = (view: ClusterView, change: Partial<Parameters<typeof nextStep>[0]> = {}): NextStep =>
  nextStep({
    view,
    targets: all(high),
    progress: [],
    skipped: [],
    preferredPrimaries: [],
    level: '3.6',
    ...change,
  });

/** The state after a switchover to pg-2. */
const moved = {
  changes: {
    'pg-1': { role: known('replica'), upstream: known('pg-2') },
    'pg-2': { role: known('primary'), upstream: known(undefined) },
    'pg-3': { upstream: known('pg-2') },
  },
  group: { primaries: ['pg-2'] },
} satisfies LevelOptions;

const mine = (status: NodeProgress['status']): NodeProgress => ({
  id: 'pg-1',
  group: 'default',
  from: low,
  to: high,
  roleBefore: 'primary',
  status,
});

describe('R-SWITCH-4: a switch step precedes the last node if that node raises the feature level', () => {
  it.each<{ why: string; view: ClusterView; step: Partial<NextStep> }>([
    {
      why: 'does not switch before the first node',
      view: leveledView(),
      step: { kind: 'replace', node: 'pg-2', to: high },
    },
    {
      why: 'does not switch before the second-to-last node',
      view: leveledView({ versions: [low, high, low] }),
      step: { kind: 'replace', node: 'pg-3' },
    },
    {
      why: 'performs the switchover before the version switch',
      view: leveledView({ versions: [low, high, high] }),
      step: { kind: 'switchover', from: 'pg-1', candidates: ['pg-2', 'pg-3'] },
    },
    {
      why: 'switches before the last node',
      view: leveledView({ versions: [low, high, high], ...moved }),
      step: { kind: 'switch', how: 'by-last-node', group: 'default', to: '3.6', last: 'pg-1' },
    },
    {
      why: 'completes when all nodes are upgraded',
      view: leveledView({ versions: [high, high, high], active: known('3.6') }),
      step: { kind: 'complete' },
    },
  ])('$why', ({ view, step }) => {
    expect(next(view)).toMatchObject(step);
  });

  it('upgrades the last node once the switch is cleared', () => {
    const view = leveledView({ versions: [low, high, high], ...moved });
    expect(next(view, { cleared: ['default'] })).toMatchObject({ kind: 'replace', node: 'pg-1' });
    expect(next(view, { cleared: ['another'] })).toMatchObject({ kind: 'switch' });
  });

  it('does not switch if a skipped node keeps the feature level low', () => {
    const view = leveledView({ versions: [low, high, low], ...moved });
    expect(next(view, { skipped: ['pg-3'] })).toMatchObject({ kind: 'replace', node: 'pg-1' });
  });

  it('ignores a node that has no target version', () => {
    const view = leveledView({ versions: [low, high, low], ...moved });
    const targets = { 'pg-1': high, 'pg-2': high };
    expect(next(view, { targets })).toMatchObject({ kind: 'switch', last: 'pg-1' });
  });

  it('does not switch for a patch release', () => {
    const versions = ['3.6.0', high, high] as const;
    for (const level of ['3.6', undefined]) {
      const view = leveledView({ versions, active: known('3.6'), ...moved });
      expect(next(view, { level })).toMatchObject({ kind: 'replace', node: 'pg-1' });
    }
  });

  it('does not raise the level during a rollback to the older series', () => {
    const view = leveledView({ versions: [low, low, high], active: known('3.5') });
    expect(next(view, { targets: all(low), level: '3.5' })).toMatchObject({ kind: 'replace', node: 'pg-3' });
  });

  it.each([
    {
      why: "the last node's version",
      view: leveledView({
        versions: [low, high, high],
        ...moved,
        changes: { ...moved.changes, 'pg-1': { ...moved.changes['pg-1'], version: unread } },
      }),
    },
    {
      why: 'the feature level',
      view: leveledView({ versions: [low, high, high], active: unread, ...moved }),
    },
    {
      why: 'whether the group has a feature level',
      view: leveledView({
        versions: [low, high, high],
        ...moved,
        group: { ...moved.group, featureLevel: undefined },
      }),
    },
  ])('still schedules the switch if $why is unknown', ({ view }) => {
    expect(next(view)).toMatchObject({ kind: 'switch', how: 'by-last-node', last: 'pg-1' });
  });

  it("treats no node as last while another node's version is unknown", () => {
    const view = leveledView({
      versions: [low, high, high],
      ...moved,
      changes: { 'pg-3': { version: unread } },
    });
    const [group] = view.groups;
    if (!group) throw new Error('no group');
    expect(levelRiseByLastNode(group, 'pg-1', all(high), '3.6')).toBeUndefined();
    expect(levelRiseByLastNode(group, 'pg-3', all(high), '3.6')).toBeUndefined();
    // Either node could be last, so the node of unknown version is upgraded before deciding again.
    expect(next(view)).toMatchObject({ kind: 'replace', node: 'pg-3' });
  });
});

describe('R-SWITCH-3: feature level commands before any node changes', () => {
  const group = (active: string, downgrade?: string): GroupView => {
    const [seen] = leveledView({ active: known(active), downgrade: known(downgrade) }).groups;
    if (!seen) throw new Error('no group');
    return seen;
  };

  it.each([
    { active: '3.6', downgrade: undefined, to: '3.5', how: 'lower' },
    { active: '3.6', downgrade: '3.5', to: '3.5', how: undefined },
    { active: '3.5', downgrade: '3.5', to: '3.5', how: undefined },
    { active: '3.5', downgrade: undefined, to: '3.5', how: undefined },
    { active: '3.5', downgrade: undefined, to: '3.6', how: undefined },
    { active: '3.6', downgrade: undefined, to: '3.6', how: undefined },
    { active: '3.5', downgrade: '3.5', to: '3.6', how: 'cancel' },
    { active: '3.6', downgrade: '3.5', to: '3.6', how: 'cancel' },
    { active: '3.10', downgrade: undefined, to: '3.9', how: 'lower' },
  ])('active $active, downgrade $downgrade, target $to: $how', ({ active, downgrade, to, how }) => {
    expect(initialLevelChange(group(active, downgrade), to)?.how).toBe(how);
  });

  it.each([
    { why: 'the feature level', level: { active: unread, downgrade: known(undefined) } },
    { why: 'any feature level', level: undefined },
  ])('issues no command without knowing $why', ({ level }) => {
    expect(initialLevelChange({ ...group('3.6'), featureLevel: level }, '3.5')).toBeUndefined();
  });

  it.each([
    { why: 'all nodes run a newer series', versions: [high, high, high], how: 'lower' },
    { why: 'one node runs the older series', versions: [high, low, high], how: undefined },
    { why: 'all nodes run the older series', versions: [low, '3.5.30', '3.5.31'], how: undefined },
  ] as const)('lowers a feature level only if it could still rise: $why', ({ versions, how }) => {
    for (const active of [known('3.5'), unread]) {
      const [seen] = leveledView({ versions, active }).groups;
      expect(seen && initialLevelChange(seen, '3.5')?.how).toBe(how);
    }
  });

  it("leaves a node of unknown version to that node's gate", () => {
    const view = leveledView({ versions: [high, high, high], changes: { 'pg-2': { version: unread } } });
    const [seen] = view.groups;
    expect(seen && initialLevelChange(seen, '3.5')).toBeUndefined();
  });

  it('enables a downgrade before the first node', () => {
    const view = leveledView({ versions: [high, high, high], active: known('3.6') });
    expect(next(view, { targets: all(low), level: '3.5' })).toMatchObject({
      kind: 'switch',
      how: 'lower',
      to: '3.5',
    });
    const under = leveledView({
      versions: [high, high, high],
      active: known('3.5'),
      downgrade: known('3.5'),
    });
    expect(next(under, { targets: all(low), level: '3.5' })).toMatchObject({ kind: 'replace', node: 'pg-2' });
  });

  it('cancels a pending downgrade before the first node, even if the switch was cleared', () => {
    const view = leveledView({ versions: [high, low, low], downgrade: known('3.5') });
    for (const cleared of [[], ['default']]) {
      expect(next(view, { cleared })).toMatchObject({ kind: 'switch', how: 'cancel', to: '3.6' });
    }
  });

  it('lowers a level that rose during the run before reverting an in-progress node', () => {
    const view = leveledView({ versions: [high, high, high], active: known('3.6'), ...moved });
    const back = { targets: all(low), level: '3.5', progress: [mine('rejoining')] };
    expect(next(view, back)).toMatchObject({ kind: 'switch', how: 'lower', to: '3.5' });
    const lowered = leveledView({
      versions: [high, high, high],
      active: known('3.5'),
      downgrade: known('3.5'),
      ...moved,
    });
    expect(next(lowered, back)).toMatchObject({ kind: 'replace', node: 'pg-1', resume: true });
  });

  it('restores a failed in-progress node before canceling a downgrade', () => {
    const view = leveledView({
      versions: [low, high, high],
      downgrade: known('3.5'),
      ...moved,
      changes: { ...moved.changes, 'pg-1': { reachable: known(false), role: unread, version: unread } },
    });
    expect(next(view, { progress: [mine('failed')] })).toMatchObject({
      kind: 'replace',
      node: 'pg-1',
      resume: true,
    });
  });

  it('issues no command for a system without feature levels', () => {
    const view = leveledView({ versions: [high, high, high], active: known('3.6') });
    expect(next(view, { targets: all(low), level: undefined })).toMatchObject({ kind: 'replace' });
  });
});
