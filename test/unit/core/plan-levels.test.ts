import { describe, expect, it } from 'vitest';
import { planRollingUpgrade } from '../../../core/kinds/rolling-upgrade/plan.js';
import { describePlan } from '../../../core/plan/describe.js';
import type { Plan, PlanStep } from '../../../core/plan/plan.js';
import { known } from '../../../core/view.js';
import { unread, leveledPlanInput, leveledView, levelRules } from './sample.js';

type Change = Parameters<typeof leveledPlanInput>[0];

const plan = (change: Change = {}): Plan => planRollingUpgrade(leveledPlanInput(change));
const ids = (p: Plan): string[] => p.steps.map((s) => s.id);
const codes = (p: Plan): string[] => [...new Set(p.refusals.map((r) => r.code))].sort();
const step = (p: Plan, id: string): PlanStep => {
  const found = p.steps.find((s) => s.id === id);
  if (!found) throw new Error(`no step ${id} in ${ids(p).join(', ')}`);
  return found;
};

const [low, high] = ['3.5.9', '3.6.1'];
const raised = { versions: [high, high, high], active: known('3.6') } as const;
/** A partial downgrade from an earlier run, in which only pg-1 still runs the newer version. */
const halfDown = { versions: [high, low, low], active: known('3.5'), downgrade: known('3.5') } as const;

describe('R-SWITCH-4: upgrading the last node raises the feature level', () => {
  it('the switch is a step after the switchover and before the last node', () => {
    const made = plan();
    expect(made).toMatchObject({ kind: 'possible', refusals: [], levels: { from: '3.5', to: '3.6' } });
    expect(ids(made)).toEqual([
      'prepare',
      'replace/pg-2',
      'replace/pg-3',
      'switchover/default',
      'switch/default',
      'replace/pg-1',
      'finish',
    ]);
    const { title, action } = step(made, 'switch/default');
    expect(title).toMatch(/3\.5 to 3\.6/);
    expect(action).toEqual({
      kind: 'switch',
      group: 'default',
      from: '3.5',
      to: '3.6',
      how: 'by-last-node',
      last: 'pg-1',
    });
  });

  it('lists the switch gates in order and verifies the feature level at the end', () => {
    const made = plan();
    const asked = ['cluster-healthy', 'one-primary', 'no-obstacles', 'all-on-target'];
    expect(step(made, 'switch/default').gates).toEqual([...asked, 'copies-identical', 'backup-verified']);
    expect(step(made, 'finish').gates).toEqual([
      'cluster-healthy',
      'one-primary',
      'all-on-target',
      'feature-level-active',
    ]);
    expect(step(made, 'finish').effects.join('\n')).toMatch(/feature level 3\.6/);
    expect(step(made, 'replace/pg-2').gates).not.toContain('node-feature-level');
  });

  it('switches before the last replica if the primary is already upgraded', () => {
    const made = plan({ view: leveledView({ versions: [high, low, low] }) });
    expect(ids(made)).toEqual(['prepare', 'replace/pg-2', 'switch/default', 'replace/pg-3', 'finish']);
  });

  it('R-PLAN-3: includes the switch if only the last node remains', () => {
    const made = plan({ view: leveledView({ versions: [low, high, high] }) });
    expect(ids(made)).toEqual(['prepare', 'switchover/default', 'switch/default', 'replace/pg-1', 'finish']);
  });

  it('plans no switch for a patch release', () => {
    const made = plan({ view: leveledView(), to: '3.5.30' });
    expect(made).toMatchObject({ kind: 'possible', levels: undefined });
    expect(ids(made)).not.toContain('switch/default');
    expect(step(made, 'finish').gates).not.toContain('feature-level-active');
  });

  it('verifies a feature level that lags behind the node versions at the end', () => {
    const made = plan({ view: leveledView({ versions: [high, high, high] }), to: '3.6.2' });
    expect(made.levels).toEqual({ from: '3.6', to: '3.6' });
    expect(ids(made)).not.toContain('switch/default');
    expect(step(made, 'finish').gates).toContain('feature-level-active');
  });

  it('plans no switch for a system without feature levels', () => {
    const rules = { ...levelRules, levels: undefined };
    const made = plan({ rules });
    expect(made).toMatchObject({ kind: 'possible', levels: undefined });
    expect(ids(made)).toEqual([
      'prepare',
      'replace/pg-2',
      'replace/pg-3',
      'switchover/default',
      'replace/pg-1',
      'finish',
    ]);
  });
});

describe('R-SWITCH-1: approval and burn-in', () => {
  it.each<{ why: string; spec: Record<string, unknown>; marked: readonly string[] }>([
    { why: 'on by default', spec: {}, marked: ['switch/default'] },
    { why: 'switched off', spec: { switch: { approval: false } }, marked: [] },
    {
      why: 'switched off, and named',
      spec: { switch: { approval: false }, approvals: { before: ['switch'] } },
      marked: ['switch/default'],
    },
    {
      why: 'named by its id',
      spec: { switch: { approval: false }, approvals: { before: ['switch/default'] } },
      marked: ['switch/default'],
    },
  ])('the approval: $why', ({ spec, marked }) => {
    expect(
      plan({ spec })
        .steps.filter((s) => s.approval)
        .map((s) => s.id),
    ).toEqual(marked);
  });

  it('shows the approval and the hash in the plan text', () => {
    const text = describePlan(plan(), undefined, { verbose: true });
    expect(text).toMatch(/Approvals: .*switch\/default/);
    expect(text).toContain(plan().hash);
    expect(text).toMatch(/final checks before pg-1/);
  });

  it('includes a burn-in in the text and gates only if configured', () => {
    const long = step(plan({ spec: { switch: { burnIn: '2h' } } }), 'switch/default');
    expect(long.effects.join('\n')).toMatch(/2h.*burn-in/);
    expect(long.gates.slice(-3)).toEqual(['copies-identical', 'soak-held', 'backup-verified']);
    const none = step(plan(), 'switch/default');
    expect(none.effects.join('\n')).not.toMatch(/burn-in/);
    expect(none.gates).not.toContain('soak-held');
  });

  it.each(['switch/default', 'cancel/default', 'switch'])(
    'an approval of %s stays valid in a rerun',
    (name) => {
      const made = plan({
        view: leveledView({ ...raised }),
        to: '3.6.2',
        spec: { approvals: { before: [name] } },
      });
      expect(made).toMatchObject({ kind: 'possible', refusals: [] });
    },
  );

  it('rejects an approval for an unknown switch step', () => {
    const made = plan({ spec: { approvals: { before: ['switch/another'] } } });
    expect(codes(made)).toEqual(['UNKNOWN_STEP']);
  });
});

describe('R-SWITCH-3: reversibility', () => {
  it('every step is reversible if the system supports downgrades', () => {
    const made = plan();
    expect(made.pointOfNoReturn).toBeUndefined();
    expect(step(made, 'switch/default').reversibility).toBe('re-roll');
    expect(step(made, 'switch/default').effects.at(-1)).toMatch(/^can .*pg-1.*downgrade.*3\.5/);
  });

  it('the switch is the point of no return if the system cannot downgrade', () => {
    const rules = { ...levelRules, levels: { lowered: 'never', lowerFrom: '3.6.0', source: 'x' } } as const;
    const made = plan({ rules });
    expect(made.pointOfNoReturn).toBe('switch/default');
    expect(step(made, 'switch/default').effects.at(-1)).toMatch(/^cannot .*pg-1/);
    expect(describePlan(made)).toMatch(/Point of no return: +switch\/default/);
  });
});

describe('R-SWITCH-3: downgrading to the previous series', () => {
  it("enables the downgrade first and checks each node's feature level", () => {
    const made = plan({ view: leveledView(raised), to: '3.5.9' });
    expect(made).toMatchObject({ kind: 'possible', levels: { from: '3.6', to: '3.5' } });
    expect(ids(made)).toEqual([
      'prepare',
      'switch/default',
      'replace/pg-2',
      'replace/pg-3',
      'switchover/default',
      'replace/pg-1',
      'finish',
    ]);
    const downgrade = step(made, 'switch/default');
    expect(downgrade).toMatchObject({ approval: true, title: /Downgrade.*3\.6 to 3\.5/ });
    expect(downgrade.gates).not.toContain('all-on-target');
    expect(downgrade.effects.join('\n')).toMatch(/enables.*3\.5/);
    for (const id of ['pg-1', 'pg-2', 'pg-3']) {
      expect(step(made, `replace/${id}`).gates.indexOf('node-feature-level')).toBe(7);
    }
  });

  it('also lowers a level that has not risen yet, because it could rise during the run', () => {
    const made = plan({ view: leveledView({ versions: [high, high, high] }), to: low });
    expect(step(made, 'switch/default')).toMatchObject({
      title: /Downgrade.*3\.6 to 3\.5/,
      action: { how: 'lower', from: '3.6', to: '3.5' },
    });
  });

  it('resumes a partial downgrade without enabling it again, and keeps the gates', () => {
    const made = plan({ view: leveledView(halfDown), to: low });
    expect(made).toMatchObject({ kind: 'possible', levels: { from: '3.5', to: '3.5' } });
    expect(ids(made)).toEqual(['prepare', 'switchover/default', 'replace/pg-1', 'finish']);
    expect(step(made, 'replace/pg-1').gates).toContain('node-feature-level');
    expect(step(made, 'finish').gates).toContain('feature-level-active');
  });

  it('an upgrade cancels a partial downgrade and needs a separate approval for the switch', () => {
    const made = plan({ view: leveledView(halfDown) });
    expect(ids(made)).toEqual([
      'prepare',
      'cancel/default',
      'replace/pg-2',
      'switch/default',
      'replace/pg-3',
      'finish',
    ]);
    expect(step(made, 'cancel/default')).toMatchObject({
      approval: true,
      title: /Cancel.*default/,
    });
    expect(step(made, 'switch/default')).toMatchObject({ approval: true, action: { how: 'by-last-node' } });
    expect(made.levels).toEqual({ from: '3.5', to: '3.6' });
  });

  it.each([known('3.6'), known('3.5')])(
    'cancels a downgrade that has not changed any node, at level %o',
    (active) => {
      const view = leveledView({ versions: [high, high, high], active, downgrade: known('3.5') });
      const made = plan({ view, to: '3.6.2' });
      expect(ids(made).slice(0, 3)).toEqual(['prepare', 'cancel/default', 'replace/pg-2']);
      // All nodes run the newer series, so the cancellation itself raises the feature level.
      expect(ids(made)).not.toContain('switch/default');
      expect(made.levels).toEqual({ from: '3.6', to: '3.6' });
    },
  );

  it('rejects a known-bad target and a system that cannot downgrade', () => {
    expect(codes(plan({ view: leveledView(raised), to: '3.5.1' }))).toEqual(['VERSION_KNOWN_BAD']);
    const rules = { ...levelRules, levels: { lowered: 'never', lowerFrom: '3.6.0', source: 'x' } } as const;
    expect(codes(plan({ view: leveledView(raised), to: low, rules }))).toEqual(['VERSION_DOWNGRADE']);
    expect(plan({ view: leveledView(raised), to: low, rules }).levels).toBeUndefined();
  });

  it('R-PLAN-3: notes a mismatched feature level if all nodes already run the target', () => {
    const done = plan({ view: leveledView({ versions: [high, high, high], downgrade: known('3.5') }) });
    expect(done).toMatchObject({ kind: 'done', steps: [], levels: undefined });
    expect(done.notes).toEqual([/3\.6\.1.*default .*downgraded.*3\.5/]);
    const lagging = plan({ view: leveledView({ versions: [high, high, high] }) });
    expect(lagging.notes).toEqual([/3\.6\.1.*default .*at feature level 3\.5/]);
    expect(plan({ view: leveledView(raised) }).notes).toEqual([]);
  });
});

describe('R-PLAN-2: an unknown feature level', () => {
  const refused = (group: NonNullable<Parameters<typeof leveledView>[0]>['group']): Plan =>
    plan({ view: leveledView({ group }) });

  it.each([
    {
      why: 'the feature level is unknown',
      group: { featureLevel: { active: unread, downgrade: known(undefined) } },
      says: /default: feature level \(permission denied\)$/,
    },
    {
      why: 'the downgrade is unknown',
      group: { featureLevel: { active: known('3.5'), downgrade: unread } },
      says: /: downgrade status \(permission denied\)$/,
    },
    {
      why: 'both are unknown',
      group: { featureLevel: { active: unread, downgrade: unread } },
      says: /feature level, downgrade status \(/,
    },
    {
      why: 'no level is reported',
      group: { featureLevel: undefined },
      says: /feature level \(not reported\)/,
    },
  ])('FEATURE_LEVEL_UNKNOWN: $why', ({ group, says }) => {
    const made = refused(group);
    expect(made).toMatchObject({ kind: 'refused', steps: [], levels: undefined });
    expect(codes(made)).toEqual(['FEATURE_LEVEL_UNKNOWN']);
    expect(made.refusals[0]?.message).toMatch(says);
    expect(made.refusals[0]?.remedy).toMatch(/same feature level/);
  });

  it('reports only NODE_UNREACHABLE if a node is unreachable', () => {
    const view = leveledView({
      group: { featureLevel: { active: unread, downgrade: unread } },
      changes: { 'pg-3': { reachable: known(false) } },
    });
    expect(codes(plan({ view }))).toEqual(['NODE_UNREACHABLE']);
  });

  it('is allowed for a system without feature levels', () => {
    const rules = { ...levelRules, levels: undefined };
    expect(plan({ rules, view: leveledView({ group: { featureLevel: undefined } }) }).kind).toBe('possible');
  });
});

describe('R-ROLL-7: switchover by leadership transfer', () => {
  it('is planned without a fence or the candidate-at-fence gate', () => {
    const made = plan();
    expect(made.means).toEqual({ switchover: 'transfer', backup: true });
    const { gates, effects } = step(made, 'switchover/default');
    expect(gates).toContain('epoch-grew');
    expect(gates).not.toContain('candidate-at-fence');
    expect(effects.join('\n')).toMatch(/leadership from pg-1 .*pg-2, pg-3/);
    expect(effects.join('\n')).not.toMatch(/fences|writes pause/);
  });

  it('upgrades the old primary like any other replica', () => {
    const made = plan();
    const [former, replica] = [step(made, 'replace/pg-1'), step(made, 'replace/pg-2')];
    // The last node also raises the feature level.
    expect(former.gates).toEqual([...replica.gates, 'feature-level-active']);
    expect(former.effects).toEqual(replica.effects.map((e) => e.replaceAll('pg-2', 'pg-1')));
  });
});

describe('R-PLAN-1: backups', () => {
  it('are saved and verified before the start and before the feature level changes', () => {
    const made = plan();
    expect(step(made, 'prepare').gates).toEqual(['copies-identical', 'backup-verified', 'canary-replicated']);
    for (const id of ['prepare', 'switch/default']) {
      expect(step(made, id).effects.join('\n')).toContain('identical');
      expect(step(made, id).effects.join('\n')).toMatch(/backup.*can be restored/);
    }
  });

  it('are omitted if the system does not support them', () => {
    const made = plan({ capabilities: { switchover: 'transfer', probe: true, backup: false } });
    expect(made.steps.flatMap((s) => [...s.gates, ...s.effects]).join('\n')).not.toMatch(/backup|identical/);
  });
});

describe('R-PLAN-1: the hash', () => {
  it('covers every decision about the switch', () => {
    const hashes = [
      plan(),
      plan({ spec: { switch: { approval: false } } }),
      plan({ spec: { switch: { burnIn: '1h' } } }),
      plan({ capabilities: { switchover: 'fence', probe: true, backup: true } }),
      plan({ capabilities: { switchover: 'transfer', probe: true, backup: false } }),
      plan({ view: leveledView(halfDown) }),
      plan({ rules: { ...levelRules, levels: { lowered: 'never', lowerFrom: '3.6.0', source: 'x' } } }),
    ].map((made) => {
      expect(made.kind).toBe('possible');
      return made.hash;
    });
    expect(new Set(hashes).size).toBe(hashes.length);
  });

  it('ignores transient observations', () => {
    const again = plan({
      view: leveledView({ changes: { 'pg-2': { featureLevel: unread, lag: known(3) } } }),
    });
    expect(again.hash).toBe(plan().hash);
  });
});
