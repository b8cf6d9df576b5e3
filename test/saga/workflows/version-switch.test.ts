import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RollgateError, type RunState } from '../../../core/index.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

const [low, high] = ['3.5.1', '3.6.0'];
const leveled = (version = low): Model => new Model(version, undefined, { levels: true });
const up = { to: high };
const down = { to: low };
const noApproval = { switch: { approval: false } };

/** Returns the recorded operations, except those on test data and the probe. */
const effects = (model: Model): string[] => model.effects.filter((e) => !/scratch|probe/.test(e));
const versions = (model: Model): string[] => model.nodes.map((n) => n.version);
const replaced = (id: string, version: string): string[] => [
  `drain ${id}`,
  `stop ${id}`,
  `install ${id} ${version}`,
  `start ${id} ${version}`,
  `restore ${id}`,
];

const untilApproval = (run: TestRun, step: string): Promise<RunState> =>
  run.until(`waits for ${step}`, (s) => awaitedApproval(s)?.step === step);

async function approve(run: TestRun, step: string): Promise<RunState> {
  const state = await untilApproval(run, step);
  await run.update('approve', { planHash: state.plan?.hash, by: 'ann' });
  return state;
}
const blocked = (run: TestRun): Promise<RunState> => run.until('blocked', (s) => s.status.kind === 'blocked');

/** Returns a model with an unfinished downgrade, in which only `a` still runs the newer series. */
function halfDown(): Model {
  const model = leveled(high);
  for (const id of ['b', 'c']) model.node(id).version = model.node(id).installed = low;
  model.level.active = model.level.downgrade = '3.5';
  return model;
}

describe.concurrent('R-SWITCH: a feature level that rises when the last node is upgraded', () => {
  it('R-SWITCH-4: upgrades replicas, transfers leadership, and upgrades the last node after approval', async () => {
    const model = leveled();
    const run = await harness.start(model, up);
    const waits = await untilApproval(run, 'switch/default');
    const before = ['backup before-start', ...replaced('b', high), ...replaced('c', high), 'transfer a b'];
    expect(effects(model)).toEqual(before);
    expect(model.level.active).toBe('3.5');
    // Each predicate records the observation that satisfied it. See R-SWITCH 1 in test/RULES.md.
    expect(waits.switches).toHaveLength(1);
    expect(waits.switches[0]).toMatchObject({
      group: 'default',
      from: '3.5',
      to: '3.6',
      how: 'by-last-node',
      predicates: [
        { name: 'cluster-healthy', observed: /^a, b and c/ },
        { name: 'one-primary', observed: 'b is the only primary' },
        { name: 'no-obstacles', observed: /a, b, c$/ },
        { name: 'all-on-target', observed: /^b and c/ },
      ],
    });
    expect(waits.switches[0]?.clearedAt).toBeUndefined();
    await approve(run, 'switch/default');
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    // The backup follows the approval, because the approval can take a day.
    expect(effects(model)).toEqual([...before, 'backup before-level-3.6', ...replaced('a', high)]);
    expect(model.level.active).toBe('3.6');
    // The level is verified on every node. See R-SWITCH 2.
    expect(state.switches).toMatchObject([{ nodesAtLevel: ['a', 'b', 'c'] }]);
    expect(Date.parse(state.switches[0]?.at ?? '')).toBeGreaterThanOrEqual(
      Date.parse(state.switches[0]?.clearedAt ?? ''),
    );
    expect(state.backups.map((b) => b.name)).toEqual(['before-start', 'before-level-3.6']);
    expect(state.steps.map((s) => s.id)).toEqual([
      'prepare',
      'replace/b',
      'replace/c',
      'switchover/default',
      'switch/default',
      'replace/a',
      'finish',
    ]);
  });

  it('R-ROLL-7: stops the old primary only after it has become a replica', async () => {
    const model = leveled();
    const roles: string[] = [];
    model.onEffect = (e) => {
      if (e === 'stop a') roles.push(model.node('a').role, model.primary?.id ?? '');
    };
    const state = await (await harness.start(model, { ...up, ...noApproval })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(roles).toEqual(['replica', 'b']);
    expect(state.switchovers).toMatchObject([
      { from: 'a', to: 'b', epochBefore: 1, epochAfter: 2, result: 'done' },
    ]);
    expect(state.switchovers[0]?.fencedAt).toBeUndefined();
  });

  it('R-SAGA-3: requires the plan hash for the approval', async () => {
    const model = leveled();
    const run = await harness.start(model, up);
    await untilApproval(run, 'switch/default');
    await expect(run.update('approve', { by: 'ann' })).rejects.toThrow();
    await expect(run.update('approve', { by: 'ann', planHash: 'stale' })).rejects.toThrow();
    expect(awaitedApproval(await run.status())?.step).toBe('switch/default');
    expect(model.node('a').routed).toBe(true);
    await approve(run, 'switch/default');
    expect((await run.result()).decisions).toMatchObject([{ action: 'approve', step: 'switch/default' }]);
  });

  it('R-SAGA-3: rolls back without lowering the level if the approval expires', async () => {
    const model = leveled();
    const run = await harness.start(model, {
      ...up,
      approvals: { expireAfter: '300ms' },
      onFailure: 'rollback',
    });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(state.decisions).toMatchObject([{ action: 'approval-expired', step: 'switch/default' }]);
    expect(effects(model)).not.toContain('drain a');
    expect(effects(model)).not.toContain('lower 3.5');
    expect(versions(model)).toEqual([low, low, low]);
    expect(model.level.active).toBe('3.5');
  });

  it('R-SWITCH-1: requests approval again on retry, without repeating predicates or the backup', async () => {
    const model = leveled();
    const run = await harness.start(model, up);
    const first = await untilApproval(run, 'switch/default');
    await run.update('reject', { by: 'ann', reason: 'not today' });
    expect(currentFailure(await blocked(run))).toMatchObject({
      code: 'APPROVAL_REJECTED',
      step: 'switch/default',
    });
    await run.update('retry');
    await approve(run, 'switch/default');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.switches).toHaveLength(1);
    expect(state.switches[0]?.predicates).toEqual(first.switches[0]?.predicates);
    expect(effects(model).filter((e) => e === 'backup before-level-3.6')).toHaveLength(1);
  });

  it('R-SWITCH-1: blocks before the approval if a predicate is false', async () => {
    const model = leveled();
    model.onEffect = (e) => {
      if (e === 'transfer a b')
        model.obstacles = [{ code: 'NOSPACE', message: 'no space on b', remedy: 'Make some.' }];
    };
    const run = await harness.start(model, { ...up, timeouts: { gate: '500ms' } });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'GATE_HELD', step: 'switch/default' });
    expect(currentFailure(held)?.message).toMatch(/no-obstacles .*NOSPACE/);
    expect(held.switches).toMatchObject([{ predicates: [] }]);
    model.obstacles = [];
    await run.update('retry');
    await approve(run, 'switch/default');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('R-SWITCH-1: keeps the feature level unless every node stays healthy during the burn-in', async () => {
    const model = leveled();
    model.afterEffect = (e) => {
      if (e === 'transfer a b') model.node('c').inSync = false;
    };
    const run = await harness.start(model, {
      ...up,
      switch: { approval: false, burnIn: '300ms' },
      timeouts: { gate: '300ms' },
    });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({
      code: 'GATE_HELD',
      step: 'switch/default',
      message: /soak-held/,
    });
    expect(held.switches[0]?.clearedAt).toBeUndefined();
    expect(effects(model)).not.toContain('drain a');
    model.node('c').inSync = true;
    const since = Date.now();
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(Date.parse(state.switches[0]?.clearedAt ?? '') - since).toBeGreaterThanOrEqual(300);
  });

  it('R-SWITCH-2: blocks if the feature level does not rise', async () => {
    const model = leveled();
    model.level.held = true;
    const run = await harness.start(model, { ...up, ...noApproval, timeouts: { gate: '500ms' } });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({
      code: 'GATE_HELD',
      step: 'replace/a',
      message: /feature-level-active .*: group default .*level 3\.5/,
    });
    expect(versions(model)).toEqual([high, high, high]);
    await run.update('retry');
    const again = await run.until(
      'blocked',
      (s) => s.status.kind === 'blocked' && currentFailure(s)?.step === 'finish',
    );
    expect(currentFailure(again)?.message).toContain('feature-level-active');
    await run.update('abort');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('aborted');
    expect(state.switches).toMatchObject([{ nodesAtLevel: [] }]);
    expect(state.switches[0]?.at).toBeUndefined();
  });

  it("R-SWITCH-2: blocks the upgrade and its rollback until every node's level has risen", async () => {
    const model = leveled();
    model.level.stuck.add('c');
    const run = await harness.start(model, { ...up, ...noApproval, timeouts: { gate: '500ms' } });
    expect(currentFailure(await blocked(run))?.message).toMatch(/feature-level-active .*: c .*level 3\.5/);
    await run.update('rollback', { by: 'ann' });
    const back = await run.until('blocked', (s) => s.status.kind === 'blocked' && s.direction === 'back');
    expect(currentFailure(back)).toMatchObject({ code: 'GATE_HELD', step: 'switch/default' });
    expect(versions(model)).toEqual([high, high, high]);
    model.level.stuck.clear();
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(versions(model)).toEqual([low, low, low]);
    expect(model.level).toMatchObject({ active: '3.5', downgrade: undefined });
  });

  it('R-ROLL-8: transfers leadership again if the last node regains it during the approval wait', async () => {
    const model = leveled();
    const run = await harness.start(model, up);
    await untilApproval(run, 'switch/default');
    for (const n of model.nodes) {
      n.role = n.id === 'a' ? 'primary' : 'replica';
      n.upstream = n.id === 'a' ? undefined : 'a';
    }
    model.epoch = 3;
    await approve(run, 'switch/default');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model).filter((e) => e.startsWith('transfer'))).toEqual(['transfer a b', 'transfer a b']);
    expect(state.switchovers.map((h) => [h.result, h.epochAfter])).toEqual([
      ['done', 2],
      ['done', 4],
    ]);
  });
});

describe.concurrent('R-SWITCH-3: rollback', () => {
  it('does not lower the feature level before the switch', async () => {
    const model = leveled();
    model.onEffect = (e) => {
      if (e === 'restore b') model.dyingVersions.add(high);
    };
    const state = await (await harness.start(model, { ...up, onFailure: 'rollback' })).result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual([low, low, low]);
    expect(effects(model).filter((e) => /lower|transfer/.test(e))).toEqual([]);
    expect(state.switches).toEqual([]);
    expect(model.level.active).toBe('3.5');
  });

  it('lowers the level first after the switch, and waits for each node to apply it', async () => {
    const model = leveled();
    const run = await harness.start(model, {
      ...up,
      ...noApproval,
      approvals: { before: ['finish'] },
      timeouts: { gate: '10m' },
    });
    await untilApproval(run, 'finish');
    expect(model.level.active).toBe('3.6');
    const before = effects(model).length;
    model.level.stuck.add('a');
    await run.update('rollback', { by: 'ann', reason: 'the application has errors' });
    const held = await run.until('held', (s) =>
      s.gates.some((g) => g.name === 'node-feature-level' && g.node === 'a' && g.verdict === 'hold'),
    );
    expect(held.gates.find((g) => g.name === 'node-feature-level')).toMatchObject({
      observed: /^a .*3\.6/,
      required: /^a .*3\.5/,
    });
    // The level is lowered, but no node has been touched.
    expect(effects(model).slice(before)).toEqual(['backup before-level-3.5', 'lower 3.5']);
    model.level.stuck.clear();
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(effects(model).slice(before)).toEqual([
      'backup before-level-3.5',
      'lower 3.5',
      ...replaced('a', low),
      ...replaced('c', low),
      'transfer b a',
      ...replaced('b', low),
    ]);
    expect(
      state.gates.filter((g) => g.name === 'node-feature-level').map((g) => [g.node, g.verdict]),
    ).toEqual([
      ['a', 'pass'],
      ['c', 'pass'],
      ['b', 'pass'],
    ]);
    expect(model.level).toMatchObject({ active: '3.5', downgrade: undefined });
    expect(state.switches.map((s) => [s.how, s.from, s.to, s.nodesAtLevel.length])).toEqual([
      ['by-last-node', '3.5', '3.6', 3],
      ['lower', '3.6', '3.5', 3],
    ]);
    expect(state.borrowed).toEqual([]);
    expect(state.compensations).toEqual([]);
  });

  it('lowers the level before stopping the last node if requested while that node starts', async () => {
    const model = leveled();
    let requested = false;
    model.afterEffect = async (e) => {
      if (e !== `start a ${high}` || requested) return;
      requested = true;
      await run.handle.signal('rollback', { by: 'ann' });
    };
    const run = await harness.start(model, { ...up, ...noApproval });
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual([low, low, low]);
    const after = effects(model);
    expect(after.indexOf('lower 3.5')).toBeGreaterThan(after.indexOf(`start a ${high}`));
    expect(after.indexOf('lower 3.5')).toBeLessThan(after.lastIndexOf('stop a'));
    expect(after.filter((e) => e === 'drain a')).toHaveLength(1);
    expect(model.level).toMatchObject({ active: '3.5', downgrade: undefined });
    expect(model.nodes.every((n) => n.routed && n.running)).toBe(true);
  });

  it('does not stop an already drained node until it has applied the lower level', async () => {
    const model = leveled();
    let requested = false;
    model.afterEffect = async (e) => {
      if (e === `start a ${high}` && !requested) {
        requested = true;
        await run.handle.signal('rollback', { by: 'ann' });
      }
      if (e === 'backup before-level-3.5') model.level.stuck.add('a');
    };
    const run = await harness.start(model, { ...up, ...noApproval, timeouts: { gate: '10m' } });
    await run.until('held', (s) =>
      s.gates.some((g) => g.name === 'node-feature-level' && g.node === 'a' && g.verdict === 'hold'),
    );
    expect(effects(model).filter((e) => e === 'stop a')).toHaveLength(1);
    model.level.stuck.clear();
    expect(outcomeOf(await run.result())).toBe('rolled-back');
    expect(versions(model)).toEqual([low, low, low]);
  });

  it('touches no node if the system rejects the downgrade, and continues on retry', async () => {
    const model = leveled(high);
    let refused = false;
    model.onEffect = (e) => {
      if (e !== 'lower 3.5' || refused) return;
      refused = true;
      throw new RollgateError('SYSTEM_REFUSED', 'invalid downgrade target', 'Look at the members.');
    };
    const run = await harness.start(model, { ...down, ...noApproval });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'SYSTEM_REFUSED', step: 'switch/default' });
    expect(held.compensations.map((c) => c.id)).not.toContain('feature-level/default');
    expect(effects(model)).toEqual(['backup before-start', 'backup before-level-3.5']);
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
    expect(versions(model)).toEqual([low, low, low]);
  });
});

describe.concurrent('R-SWITCH-3: a downgrade to the previous series', () => {
  it('awaits approval, lowers the level, then downgrades one node at a time', async () => {
    const model = leveled(high);
    const run = await harness.start(model, down);
    await untilApproval(run, 'switch/default');
    expect(effects(model)).toEqual(['backup before-start']);
    await approve(run, 'switch/default');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model)).toEqual([
      'backup before-start',
      'backup before-level-3.5',
      'lower 3.5',
      ...replaced('b', low),
      ...replaced('c', low),
      'transfer a b',
      ...replaced('a', low),
    ]);
    expect(model.level).toMatchObject({ active: '3.5', downgrade: undefined });
    expect(state.switches).toMatchObject([
      { how: 'lower', from: '3.6', to: '3.5', nodesAtLevel: ['a', 'b', 'c'] },
    ]);
  });

  it.each(['abort', 'rollback'] as const)('%s cancels a downgrade that just started', async (request) => {
    const model = leveled(high);
    model.afterEffect = async (e) => {
      if (e === 'lower 3.5') await run.handle.signal(request, { by: 'ann' });
    };
    const run = await harness.start(model, { ...down, ...noApproval });
    const state = await run.result();
    expect(outcomeOf(state)).toBe(request === 'abort' ? 'aborted' : 'rolled-back');
    expect(effects(model).filter((e) => !e.startsWith('backup'))).toEqual(['lower 3.5', 'cancel downgrade']);
    expect(model.level).toMatchObject({ active: '3.6', downgrade: undefined });
    expect(versions(model)).toEqual([high, high, high]);
    expect(state.compensations).toEqual([]);
    expect(state.leftUndone).toEqual([]);
  });

  it('reports a failed cancellation with the command to run', async () => {
    const model = leveled(high);
    model.afterEffect = async (e) => {
      if (e === 'lower 3.5') await run.handle.signal('abort', { by: 'ann' });
    };
    model.onEffect = (e) => {
      if (e === 'cancel downgrade') throw new RollgateError('SYSTEM_REFUSED', 'no quorum', 'Wait.');
    };
    const run = await harness.start(model, { ...down, ...noApproval });
    const state = await run.result();
    expect(state.leftUndone).toMatchObject([
      {
        what: 'feature-level/default',
        command: /cancel the downgrade.*default/,
      },
    ]);
  });

  it("resumes an aborted downgrade and still checks each node's feature level", async () => {
    const model = leveled(high);
    const first = await harness.start(model, {
      ...down,
      ...noApproval,
      approvals: { before: ['replace/c'] },
    });
    await untilApproval(first, 'replace/c');
    await first.update('abort', { by: 'ann' });
    expect(outcomeOf(await first.result())).toBe('aborted');
    // One node already runs the older series, so the downgrade must not be canceled.
    expect(effects(model)).not.toContain('cancel downgrade');
    expect(model.level.downgrade).toBe('3.5');
    model.level.stuck.add('c');
    model.node('c').level = '3.6';
    const before = effects(model).length;
    const second = await harness.start(model, { ...down, timeouts: { gate: '10m' } });
    await second.until('held', (s) =>
      s.gates.some((g) => g.name === 'node-feature-level' && g.verdict === 'hold'),
    );
    expect(effects(model)).not.toContain('drain c');
    model.level.stuck.clear();
    const state = await second.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model).slice(before)).not.toContain('lower 3.5');
    expect(state.switches).toEqual([]);
    expect(versions(model)).toEqual([low, low, low]);
    expect(model.level).toMatchObject({ active: '3.5', downgrade: undefined });
  });

  it('an upgrade cancels an unfinished downgrade, and needs a separate approval for the last node', async () => {
    const model = halfDown();
    const run = await harness.start(model, up);
    await approve(run, 'cancel/default');
    await untilApproval(run, 'switch/default');
    expect(effects(model)).toEqual([
      'backup before-start',
      'backup before-cancelling-3.6',
      'cancel downgrade',
      ...replaced('b', high),
    ]);
    expect(model.level.active).toBe('3.5');
    await approve(run, 'switch/default');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model)).not.toContain('drain a');
    expect(model.level).toMatchObject({ active: '3.6', downgrade: undefined });
    expect(state.switches.map((s) => [s.how, s.to, s.nodesAtLevel.length])).toEqual([
      ['cancel', '3.6', 3],
      ['by-last-node', '3.6', 3],
    ]);
  });

  it('rolling back an upgrade restores the unfinished downgrade that it found', async () => {
    const model = halfDown();
    const run = await harness.start(model, { ...up, ...noApproval, approvals: { before: ['finish'] } });
    await untilApproval(run, 'finish');
    await run.update('rollback', { by: 'ann' });
    const state = await run.result();
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual([high, low, low]);
    expect(model.level.downgrade).toBe('3.5');
  });
});

describe.concurrent('R-SWITCH: backups and data comparison', () => {
  it.each([
    { why: 'copies that differ', verdict: 'hold', observed: 'c differs from a and b' },
    { why: 'an inconclusive comparison', verdict: 'unknown', observed: 'c was compacted elsewhere' },
  ] as const)('changes nothing after $why', async ({ verdict, observed }) => {
    const model = leveled();
    model.level.copies = { verdict, observed };
    const run = await harness.start(model, { ...up, ...noApproval });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'COPIES_DIFFER', step: 'prepare' });
    expect(currentFailure(held)?.message).toContain(observed);
    expect(held.gates.findLast((g) => g.name === 'copies-identical')).toMatchObject({ verdict, observed });
    expect(model.effects).toEqual([]);
    await run.update('abort');
    expect(outcomeOf(await run.result())).toBe('aborted');
    expect(model.effects).toEqual([]);
  });

  it('changes nothing if the backup cannot be verified, and saves it on retry', async () => {
    const model = leveled();
    model.level.brokenBackup = 'what was restored has another hash';
    const run = await harness.start(model, { ...up, ...noApproval });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'BACKUP_UNVERIFIED', step: 'prepare' });
    expect(held.backups).toEqual([]);
    expect(model.effects).toEqual([]);
    model.level.brokenBackup = undefined;
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.backups.map((b) => [b.name, b.content])).toEqual([
      ['before-start', 'revision 7'],
      ['before-level-3.6', 'revision 7'],
    ]);
    expect(state.gates.find((g) => g.name === 'backup-verified')?.verdict).toBe('pass');
  });

  it('blocks the switch before the approval if the data differs after nodes are upgraded', async () => {
    const model = leveled();
    model.afterEffect = (e) => {
      if (e === 'transfer a b') model.level.copies = { verdict: 'hold', observed: 'b differs' };
    };
    const run = await harness.start(model, up);
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'COPIES_DIFFER', step: 'switch/default' });
    expect(effects(model)).not.toContain('backup before-level-3.6');
    expect(effects(model)).not.toContain('drain a');
    await run.update('rollback', { by: 'ann' });
    // Differing data blocks only a level change, and this rollback needs none.
    const state = await run.result();
    expect(outcomeOf(state)).toBe('rolled-back');
    expect(versions(model)).toEqual([low, low, low]);
  });
});

describe.concurrent('R-ROLL-7: leadership transfer', () => {
  it('changes nothing if the transfer fails, and transfers on retry', async () => {
    const model = leveled();
    model.level.transferFailure = new RollgateError('CANDIDATE_BEHIND', 'b lacks entries', 'Wait.');
    const run = await harness.start(model, { ...up, ...noApproval });
    const held = await blocked(run);
    expect(currentFailure(held)).toMatchObject({ code: 'CANDIDATE_BEHIND', step: 'switchover/default' });
    expect([model.primary?.id, model.epoch]).toEqual(['a', 1]);
    expect(held.leftUndone).toEqual([]);
    expect(model.nodes.every((n) => n.running && n.routed)).toBe(true);
    model.level.transferFailure = undefined;
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.switchovers.map((h) => h.result)).toEqual(['restored', 'done']);
    expect(effects(model).filter((e) => e.startsWith('transfer'))).toEqual(['transfer a b']);
  });

  it('R-SAGA-1: does not repeat a transfer whose reply is lost', async () => {
    const model = leveled();
    let lost = 0;
    model.afterEffect = (e) => {
      if (e === 'transfer a b' && lost++ === 0) throw new Error('connection reset');
    };
    const state = await (await harness.start(model, { ...up, ...noApproval })).result();
    expect(lost).toBe(1);
    expect(outcomeOf(state)).toBe('completed');
    expect(effects(model).filter((e) => e.startsWith('transfer'))).toEqual(['transfer a b']);
    expect(state.switchovers).toMatchObject([{ from: 'a', to: 'b', epochAfter: 2, result: 'done' }]);
    expect(model.epoch).toBe(2);
  });

  it('R-SAGA-1: verifies and adopts a transfer that succeeded despite an error', async () => {
    const model = leveled();
    model.afterEffect = (e) => {
      if (e === 'transfer a b')
        throw new RollgateError('PROMOTION_UNVERIFIED', 'not every node says so', 'Look.');
    };
    const run = await harness.start(model, { ...up, ...noApproval });
    const held = await blocked(run);
    expect(currentFailure(held)?.code).toBe('PROMOTION_UNVERIFIED');
    expect(held.switchovers).toMatchObject([{ result: 'failed' }]);
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.switchovers).toMatchObject([
      { from: 'a', to: 'b', epochBefore: 1, epochAfter: 2, result: 'done' },
    ]);
    expect(effects(model).filter((e) => e.startsWith('transfer'))).toEqual(['transfer a b']);
  });

  it('finishes verifying a transfer before doing anything else', async () => {
    const model = leveled();
    model.afterEffect = (e) => {
      if (e === 'transfer a b') model.deaf.add('c');
    };
    const run = await harness.start(model, { ...up, ...noApproval });
    expect(currentFailure(await blocked(run))).toMatchObject({
      code: 'CANARY_MISSING',
      step: 'switchover/default',
    });
    await run.update('retry');
    const again = await run.until(
      'blocked again',
      (s) => s.status.kind === 'blocked' && currentFailure(s)?.step === 'observe',
    );
    expect(currentFailure(again)?.code).toBe('CANARY_MISSING');
    expect(effects(model)).not.toContain('drain a');
    model.deaf.clear();
    await run.update('retry');
    const state = await run.result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.switchovers).toMatchObject([{ to: 'b', result: 'done' }]);
    expect(effects(model).filter((e) => e.startsWith('transfer'))).toEqual(['transfer a b']);
  });
});

describe.concurrent("R-PROOF-2: the probe's operation history", () => {
  it('fails the run if it is not linearizable', async () => {
    const model = leveled();
    model.linearizability = { verdict: 'violated', operations: 812, registers: 4, reason: 'register 2' };
    const state = await (await harness.start(model, { ...up, ...noApproval })).result();
    expect(outcomeOf(state)).toBe('failed');
    expect(currentFailure(state)?.code).toBe('NOT_LINEARIZABLE');
    expect(currentFailure(state)?.message).toMatch(/812 .*: register 2$/);
  });

  it('reports lost writes in preference to a linearizability violation', async () => {
    const model = leveled();
    model.lost = 1;
    model.linearizability = { verdict: 'violated', operations: 812, registers: 4 };
    const state = await (await harness.start(model, { ...up, ...noApproval })).result();
    expect(currentFailure(state)?.code).toBe('WRITES_LOST');
  });

  it.each(['linearizable', 'unchecked'] as const)('passes with the verdict %s', async (verdict) => {
    const model = leveled();
    model.linearizability = { verdict, operations: 812, registers: 4 };
    const state = await (await harness.start(model, { ...up, ...noApproval })).result();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes?.linearizability?.verdict).toBe(verdict);
  });
});
