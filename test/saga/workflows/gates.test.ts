import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { GateName } from '../../../core/index.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import { createHarness, type Harness, type TestRun } from './harness.js';

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

interface Case {
  /** Puts the model into a state in which the gate must block. */
  disturb(model: Model): void;
  /** The operation after which `disturb` runs. By default, it runs while the approval is pending. */
  after?: string;
  /** The step that requires approval. Defaults to `start`. */
  before?: string;
  /** The operation that must not happen while the gate blocks. */
  mustNot: string;
  heal(model: Model): void;
  /** The versions for a model with feature levels. The default model has none and goes from 1.0 to 1.1. */
  leveled?: { from: string; to: string };
  /** Whether a command raised the feature level to 2 before the run, or the run does so. */
  commanded?: 'before' | 'now';
  /** Whether the run forms a cluster from a standalone node, on the version in `leveled`. */
  forming?: true;
  /** The expected failure, if it does not name the gate. */
  says?: RegExp;
}

/** A case for a gate that only migrations have. */
interface MigratingCase {
  migrating: {
    disturb(model: MigrationModel): void;
    heal(model: MigrationModel): void;
  };
  after: string;
  mustNot: string;
  says?: RegExp;
}

const silence = (id: string) => (model: Model) => void (model.node(id).silent = true);
const speak = (id: string) => (model: Model) => void (model.node(id).silent = false);

const up = { from: '3.5.1', to: '3.6.0' };
const down = { from: '3.6.0', to: '3.5.1' };

const same = { from: '3.6.0', to: '3.6.0' };

/**
 * The compiler requires a case for each new gate. The excluded gates are covered by controls.test.ts
 * (`approval`), migration-fence.test.ts (`fence-intact`) and storage-change.test.ts.
 */
const cases: Record<
  Exclude<GateName, 'approval' | 'fence-intact' | 'storage-equal' | 'wire-unchanged'>,
  Case | MigratingCase
> = {
  'cluster-healthy': { disturb: silence('c'), mustNot: 'drain b', heal: speak('c') },
  'one-primary': {
    disturb: (m) => void (m.node('c').role = 'primary'),
    mustNot: 'drain b',
    heal: (m) => void (m.node('c').role = 'replica'),
  },
  'no-obstacles': {
    disturb: (m) =>
      void (m.obstacles = [
        { code: 'BACKUP', node: 'c', message: 'a backup of c is in progress', remedy: 'Wait.' },
      ]),
    mustNot: 'drain b',
    heal: (m) => void (m.obstacles = []),
  },
  'quorum-without-node': {
    disturb: (m) => void (m.stopSafety.b = { verdict: 'hold', evidence: 'b is needed' }),
    mustNot: 'drain b',
    heal: (m) => void (m.stopSafety = {}),
  },
  'others-in-sync': {
    disturb: (m) => void (m.node('c').inSync = false),
    mustNot: 'drain b',
    heal: (m) => void (m.node('c').inSync = true),
  },
  'version-skew': {
    disturb: (m) => void (m.node('c').version = '1.2'),
    mustNot: 'drain b',
    heal: (m) => void (m.node('c').version = '1.0'),
  },
  'nothing-else-drained': {
    disturb: (m) => void (m.node('c').routed = false),
    mustNot: 'drain b',
    heal: (m) => void (m.node('c').routed = true),
  },
  'artifact-verified': {
    disturb: (m) => void m.brokenArtifacts.add('b/1.1'),
    mustNot: 'drain b',
    heal: (m) => {
      m.brokenArtifacts.clear();
    },
  },
  'in-flight-finished': {
    disturb: (m) => void (m.node('b').oldestTransactionMs = 3_600_000),
    mustNot: 'stop b',
    heal: (m) => void (m.node('b').oldestTransactionMs = 0),
  },
  'lag-zero': {
    disturb: (m) => void (m.node('b').lag = 5),
    mustNot: 'stop b',
    heal: (m) => void (m.node('b').lag = 0),
  },
  'node-healthy': { after: 'start b 1.1', disturb: silence('b'), mustNot: 'restore b', heal: speak('b') },
  'version-reported': {
    after: 'start b 1.1',
    disturb: (m) => void (m.node('b').version = '1.0'),
    mustNot: 'restore b',
    heal: (m) => void (m.node('b').version = '1.1'),
  },
  'caught-up': {
    after: 'start b 1.1',
    disturb: (m) => void (m.node('b').lag = 7),
    mustNot: 'restore b',
    heal: (m) => void (m.node('b').lag = 0),
  },
  'canary-replicated': {
    after: 'start b 1.1',
    disturb: (m) => void m.deaf.add('b'),
    mustNot: 'restore b',
    heal: (m) => {
      m.deaf.clear();
    },
  },
  'soak-held': {
    after: 'restore b',
    disturb: (m) => void (m.node('b').inSync = false),
    mustNot: 'drain c',
    heal: (m) => void (m.node('b').inSync = true),
  },
  'candidate-in-sync': {
    after: 'restore c',
    disturb: (m) => {
      m.node('b').lag = m.node('c').lag = 20_000_000;
    },
    mustNot: 'fence a',
    heal: (m) => {
      m.node('b').lag = m.node('c').lag = 0;
    },
  },
  'candidate-at-fence': {
    after: 'restore c',
    disturb: (m) => void (m.stuckCandidates = true),
    mustNot: 'promote b',
    heal: (m) => void (m.stuckCandidates = false),
    says: /CANDIDATE_BEHIND/,
  },
  'epoch-grew': {
    after: 'promote b',
    disturb: (m) => void (m.epoch = 1),
    mustNot: 'install a 1.1',
    heal: (m) => void (m.epoch = 2),
  },
  'replicas-follow': {
    after: 'promote b',
    disturb: (m) => void (m.node('c').silent = true),
    mustNot: 'install a 1.1',
    heal: (m) => void (m.node('c').silent = false),
  },
  'all-on-target': {
    before: 'finish',
    // An operator reinstalls the previous version on an upgraded node.
    disturb: (m) => void (m.node('c').version = m.node('c').installed = '1.0'),
    mustNot: 'drop scratch',
    // The retry upgrades the node again.
    heal: () => undefined,
  },
  'copies-identical': {
    leveled: up,
    disturb: (m) => void (m.level.copies = { verdict: 'hold', observed: 'c differs from a and b' }),
    mustNot: 'backup before-start',
    heal: (m) => void (m.level.copies = { verdict: 'pass', observed: 'all copies are equal' }),
  },
  'backup-verified': {
    leveled: up,
    disturb: (m) => void (m.level.brokenBackup = 'what was restored has another hash'),
    mustNot: 'scratch',
    heal: (m) => void (m.level.brokenBackup = undefined),
    says: /BACKUP_UNVERIFIED what was restored has another hash/,
  },
  'node-feature-level': {
    leveled: down,
    disturb: (m) => void m.level.stuck.add('b'),
    mustNot: 'drain b',
    heal: (m) => {
      m.level.stuck.clear();
    },
  },
  'feature-level-active': {
    leveled: up,
    disturb: (m) => void (m.level.held = true),
    mustNot: 'drop scratch',
    heal: (m) => void (m.level.held = false),
  },
  'feature-level-understood': {
    leveled: { from: '1.1', to: '1.1' },
    commanded: 'now',
    disturb: (m) => void m.commanded.mute.add('c'),
    mustNot: 'raise 2',
    heal: (m) => {
      m.commanded.mute.clear();
    },
  },
  'feature-level-position': {
    leveled: { from: '1.1', to: '1.1' },
    commanded: 'now',
    disturb: (m) => void m.commanded.astray.add('c'),
    mustNot: 'drop scratch',
    heal: (m) => {
      m.commanded.astray.clear();
    },
  },
  'version-understands-level': {
    leveled: { from: '1.1', to: '1.2' },
    commanded: 'before',
    disturb: (m) => void (m.commanded.active = '1'),
    mustNot: 'drain b',
    heal: (m) => void (m.commanded.active = '2'),
  },
  'learner-caught-up': {
    leveled: same,
    forming: true,
    after: 'start b 3.6.0',
    disturb: (m) => void (m.node('b').lag = 500),
    mustNot: 'vote b',
    heal: (m) => void (m.node('b').lag = 0),
  },
  'seed-verified': {
    leveled: same,
    forming: true,
    disturb: (m) => void (m.member.seedVerdict = { verdict: 'hold', observed: 'hash 8' }),
    mustNot: 'finalize a',
    heal: (m) => void (m.member.seedVerdict = { verdict: 'pass', observed: 'hash 7' }),
  },
  'copies-equal': {
    migrating: {
      disturb: (m) => {
        m.copies.corrupt('destination', 'customers', 1, 'other');
      },
      heal: (m) => {
        m.copies.corrupt('destination', 'customers', 1, 'first 1');
      },
    },
    after: 'finish schema',
    mustNot: 'stream forward',
    says: /COPIES_DIFFER .*mismatched.* customers/,
  },
  'definitions-equal': {
    migrating: {
      disturb: (m) => void (m.definitions = ['the index orders_at is only on the source']),
      heal: (m) => void (m.definitions = []),
    },
    after: 'stream forward',
    mustNot: 'stream back',
    says: /COPIES_DIFFER .*orders_at/,
  },
  'replicas-caught-up': {
    migrating: {
      disturb: (m) => void (m.clusters.destination.node('b2').lag = 1e9),
      heal: (m) => void (m.clusters.destination.node('b2').lag = 0),
    },
    after: 'stream back',
    mustNot: 'fence source',
  },
  'stream-caught-up': {
    migrating: {
      disturb: (m) => void (m.copies.streams.back.stalled = true),
      heal: (m) => void (m.copies.streams.back.stalled = false),
    },
    after: 'stream back',
    mustNot: 'fence source',
  },
};

/** Calls `then` immediately after the first occurrence of an operation. */
function onceAfter(effects: string[], effect: string, then: () => void): void {
  let happened = false;
  const push = effects.push.bind(effects);
  effects.push = (...items: string[]) => {
    const length = push(...items);
    if (!happened && items.includes(effect)) {
      happened = true;
      then();
    }
    return length;
  };
}

async function expectBlockAndRecovery(
  run: TestRun,
  name: string,
  test: { mustNot: string; says?: RegExp; heal(): void; effects: readonly string[] },
): Promise<void> {
  const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
  expect(test.effects).not.toContain(test.mustNot);
  expect(`${currentFailure(blocked)?.code ?? ''} ${currentFailure(blocked)?.message ?? ''}`).toMatch(
    test.says ?? new RegExp(name),
  );
  test.heal();
  await run.update('retry');
  const state = await run.result();
  expect(currentFailure(state)).toBeUndefined();
  expect(outcomeOf(state)).toBe('completed');
}

async function migrate(name: string, { migrating, after, ...test }: MigratingCase): Promise<void> {
  const model = new MigrationModel();
  onceAfter(model.effects, after, () => {
    migrating.disturb(model);
  });
  const run = await harness.migrate(model, { timeouts: { gate: '800ms' } });
  const heal = (): void => {
    migrating.heal(model);
  };
  await expectBlockAndRecovery(run, name, { ...test, effects: model.effects, heal });
}

describe('R-ROLL-3: every gate can block a run', () => {
  it.concurrent.each(Object.entries(cases))('%s', async (name, test) => {
    if ('migrating' in test) return migrate(name, test);
    const { from, to } = test.leveled ?? { from: '1.0', to: '1.1' };
    const model = new Model(from, undefined, {
      levels: test.leveled !== undefined && test.commanded === undefined,
      ...(test.commanded && { commanded: { lowers: true } }),
      standalone: test.forming === true,
    });
    if (test.commanded === 'before') model.commanded.active = '2';
    const common = {
      soak: name === 'soak-held' ? '200ms' : '0ms',
      approvals: { before: [test.before ?? 'start'] },
      timeouts: { gate: '800ms', drain: '800ms', rejoin: '800ms', start: '800ms', switchover: '1500ms' },
    };
    const run =
      test.forming === true
        ? await harness.form(model, common)
        : test.commanded === 'now'
          ? await harness.switch(model, { approval: false, ...common })
          : await harness.start(model, { to, switch: { approval: false }, ...common });
    const asked = await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    if (test.after === undefined) test.disturb(model);
    else {
      onceAfter(model.effects, test.after, () => {
        test.disturb(model);
      });
    }
    await run.update('approve', { planHash: asked.plan?.hash });
    const heal = (): void => {
      test.heal(model);
    };
    await expectBlockAndRecovery(run, name, { ...test, effects: model.effects, heal });
    expect(model.nodes.map((n) => n.version)).toEqual([to, to, to]);
  });
});

describe.concurrent('R-ROLL-3: an unknown state never passes a gate', () => {
  it('blocks if the observation fails', async () => {
    const model = new Model();
    const run = await harness.start(model, {
      approvals: { before: ['switchover'] },
      timeouts: { gate: '800ms' },
    });
    const state = await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    model.observeFailure = 'no route to any node';
    await run.update('approve', { planHash: state.plan?.hash });
    await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(model.effects).not.toContain('fence a');
    model.observeFailure = undefined;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });

  it('blocks if the observation is stale', async () => {
    const model = new Model();
    const run = await harness.start(model, {
      approvals: { before: ['switchover'] },
      maxObservationAge: '1s',
      timeouts: { gate: '800ms' },
    });
    const state = await run.until('waits', (s) => awaitedApproval(s) !== undefined);
    model.observedAtSkewMs = -60_000;
    await run.update('approve', { planHash: state.plan?.hash });
    const blocked = await run.until('blocked', (s) => s.status.kind === 'blocked');
    expect(currentFailure(blocked)?.code).toBe('GATE_HELD');
    expect(blocked.gates.find((g) => g.name === 'cluster-healthy')?.verdict).toBe('unknown');
    expect(model.effects).not.toContain('fence a');
    model.observedAtSkewMs = 0;
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');
  });
});
