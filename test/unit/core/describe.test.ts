import { describe, expect, it } from 'vitest';
import { planRollingUpgrade, type UpgradePlanInput } from '../../../core/kinds/rolling-upgrade/plan.js';
import { describePlan } from '../../../core/plan/describe.js';
import { known } from '../../../core/view.js';
import { migratedRun } from '../report/migration-fixture.js';
import { sampleCluster, samplePlanInput, sampleUpgrade, sampleView } from './sample.js';

const planOf = (change: Partial<UpgradePlanInput> = {}) => planRollingUpgrade(samplePlanInput(change));
const unwrapped = (text: string): string => text.replace(/\s+/g, ' ');

describe('R-PLAN-1: the text of a plan', () => {
  it('limits the notes of a refused plan', () => {
    const notes = Array.from({ length: 40 }, (_, i) => `note ${i}`);
    const plan = { ...planOf(), kind: 'refused' as const, steps: [], notes, routineNotes: [] };
    expect(describePlan(plan)).toMatch(/note 11\nUse --verbose to see 28 more notes\.$/);
    expect(describePlan(plan, undefined, { verbose: true })).toContain('note 39');
  });

  it('fits on one screen for three nodes', () => {
    const risk = {
      code: 'ASYNC',
      message: 'a crash can lose commits',
      remedy: '',
      acceptAs: 'asynchronous-replication',
    };
    const text = describePlan(
      planOf({
        upgrade: sampleUpgrade({ approvals: { before: ['switchover'] }, accept: [risk.acceptAs] }),
        view: sampleView({}, { durability: known('asynchronous') }, { obstacles: [risk] }),
        digest: () => 'f'.repeat(64),
      }),
    );
    expect(text.split('\n').length).toBeLessThanOrEqual(24);
    expect(text).toMatchInlineSnapshot(`
      "Rolling upgrade of orders (sample) to 17.10: ready to start
      plan ffffffffffffffff, based on the cluster state at 2026-03-01T12:00:00.000Z

      NODE        ROLE     CURRENT  TARGET
      pg-1        primary  17.5     17.10
      pg-2, pg-3  replica  17.5     17.10

      1.  prepare             Prepare the cluster
      2.  replace/pg-2        Upgrade pg-2 from 17.5 to 17.10
      3.  replace/pg-3        Upgrade pg-3 from 17.5 to 17.10
      4.  switchover/default  Switch over from pg-1
      5.  replace/pg-1        Upgrade pg-1 from 17.5 to 17.10
      6.  finish              Verify, clean up and write the report

      Client impact:      Writes pause during the switchover (timeout: 30s). Connections to a node are
                          closed when it stops. No proxy is configured, so clients must fail over on their
                          own.
      Acknowledged risks: asynchronous-replication: a crash can lose commits
      Approvals:          required before switchover/default
      Point of no return: none; every step can be rolled back

      Use --verbose to see each step's actions, gates and rollback method."
    `);
  });

  it('shows actions, gates and routine notes only if verbose', () => {
    const plan = { ...planOf(), notes: ['a warning', 'routine fact'], routineNotes: ['routine fact'] };
    const verbose = describePlan(plan, undefined, { verbose: true });
    for (const detail of ['routine fact', ...plan.steps.flatMap((step) => step.gates)])
      expect(describePlan(plan)).not.toContain(detail);
    expect(describePlan(plan)).toContain('a warning');
    for (const detail of [
      ...plan.notes,
      ...plan.steps.flatMap((step) => [step.id, ...step.effects, ...step.gates]),
    ])
      expect(unwrapped(verbose)).toContain(detail);
    expect(verbose.split('\n').filter((line) => line.length > 100 || /\s$|\p{Cc}/u.test(line))).toEqual([]);
  });

  it('derives the client impact from the steps and the routing', () => {
    const impact = (change: Partial<UpgradePlanInput>) => planOf(change).clientImpact?.join(' ');
    expect(impact({ cluster: { ...sampleCluster(), routing: { kind: 'haproxy' } } })).toContain('haproxy');
    expect(impact({ cluster: { ...sampleCluster(), settings: { primaryAddress: 'db:1' } } })).toContain(
      'virtual IP',
    );
    expect(impact({ upgrade: sampleUpgrade({ restart: true }) })).toContain('2 switchovers');
    expect(impact({ view: sampleView({ 'pg-1': { version: known('17.10') } }) })).not.toContain('switchover');
  });

  it('stays short with a proxy and a risk on every host', () => {
    const routing = [1, 2, 3].flatMap(() => [{ kind: 'haproxy' }, { kind: 'pgbouncer' }]);
    const risk = 'this entry uses session pooling; '.repeat(30).trim();
    const plan = {
      ...planOf({ cluster: { ...sampleCluster(), routing } }),
      windows: [{ name: 'pools', risk }],
    };
    expect(describePlan(plan).match(/haproxy/g)).toHaveLength(1);
    expect(describePlan(plan).split('\n').length).toBeLessThanOrEqual(24);
    expect(unwrapped(describePlan(plan, undefined, { verbose: true }))).toContain(risk);
  });

  it('lists a failed check once for all nodes that have the same fix', () => {
    const refusal = (node: string, message: string) =>
      ({ code: 'NOT_IN_SYNC', node, message, remedy: 'Wait.' }) as const;
    const refusals = [refusal('pg-2', 'pg-2 lags'), refusal('pg-3', 'no slot')];
    expect(describePlan({ ...planOf({}), kind: 'refused', refusals })).toContain(
      'Failed check: NOT_IN_SYNC (pg-2, pg-3)\n    pg-2 lags\n    pg-3: no slot\n    Fix: Wait.\n',
    );
  });

  it('lists each failed check with its remedy, and no steps', () => {
    const view = sampleView({ 'pg-3': { inSync: known(false) } });
    const plan = planOf({ view, capabilities: { probe: true, backup: false } });
    const text = describePlan(plan);
    expect(plan.refusals.map((r) => r.code)).toEqual(['SWITCHOVER_UNSUPPORTED', 'NOT_IN_SYNC']);
    for (const { code, node = '', message, remedy } of plan.refusals)
      expect(text).toContain(`Failed check: ${code} (${node})\n    ${message}\n    Fix: ${remedy}`);
    expect(text).toMatch(/^.*: refused/);
    expect(text).not.toMatch(/prepare|Point of no return/);
  });

  it('R-MIG-1: recognizes a major upgrade, and calls its irreversible step finalize', () => {
    const { plan } = migratedRun();
    if (!plan) throw new Error('the fixture has no plan');
    const text = describePlan(plan);
    expect(text).toMatch(/^Major upgrade of orders .* orders-18 \(18\.4\)/);
    expect(text).toMatch(/\na-1.* source +17\.10\n/);
    expect(text).toMatch(/\nb-1.* target +18\.4\n/);
    expect(plan.pointOfNoReturn).toBe('accept');
    expect(text).toContain('Point of no return: finalize');
    expect(describePlan({ ...plan, nodes: plan.nodes.map((n) => ({ ...n, from: '' })) })).toMatch(
      /source +unknown\n/,
    );
  });

  it('warns about an acknowledged risk that does not exist', () => {
    expect(describePlan(planOf({ upgrade: sampleUpgrade({ accept: ['typo'] }) }))).toContain(
      'UNKNOWN_ACCEPT: typo',
    );
  });

  it('reports that there is nothing to do', () => {
    const there = { version: known('17.10') };
    const text = describePlan(planOf({ view: sampleView({ 'pg-1': there, 'pg-2': there, 'pg-3': there }) }));
    expect(text).toMatch(/^.*: nothing to do/);
  });
});
