import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { currentFailure, outcomeOf } from '../../../core/index.js';
import { awaitedApproval } from '../../../core/run/status.js';
import type { PlannedFault } from '../../../lab/faults.js';
import { runOn, type ScenarioContext } from '../../../lab/scenario/run.js';
import { runLog } from '../../machines/upgrade.js';
import { addLine, type CreateSubject, idsOf, type Application, type Subject, type Undo } from './subject.js';
import { type Kind, kinds, replicaOf } from './kinds.js';

/*
 * The scenarios that every built-in system must pass. Each breaks the cluster during a run, expects the run to block,
 * applies the remedy, and expects the run to complete without losing a write of the application.
 */

type Context = ScenarioContext<Application>;

interface Scenario<S extends Application> {
  readonly kind?: Kind;
  /** The worker is killed before these activities, which lets the scenario act after the checks that precede them. */
  readonly stopsBefore?: (subject: S) => PlannedFault[];
  readonly during: (context: ScenarioContext<S>) => Promise<void>;
  readonly approvals?: string[];
  readonly outcome?: string;
}

function startApplication(subject: Application): () => Promise<string[]> {
  const acknowledged: string[] = [];
  const stopping = new AbortController();
  const writers = idsOf(subject).map(async (node) => {
    for (let i = 0; !stopping.signal.aborted; i++) {
      const [result] = await Promise.allSettled([subject.write(node, `${node}-${i}`), delay(300)]);
      if (result.status === 'fulfilled') acknowledged.push(`${node}-${i}`);
    }
  });
  onTestFinished(() => stopping.abort());
  return async () => {
    stopping.abort();
    await Promise.all(writers);
    return acknowledged;
  };
}

async function play<S extends Application>(
  create: () => Promise<S>,
  { kind = 'upgrade', approvals = ['switchover'], stopsBefore, during, outcome = 'completed' }: Scenario<S>,
) {
  const subject = await create();
  const stopApplication = startApplication(subject);
  const cluster = { ...subject.cluster, name: `safety-${Math.random().toString(36).slice(2, 10)}` };
  await runOn(
    {
      make: () => Promise.resolve({ ...subject, cluster }),
      start: (client) => kinds[kind](client, { ...subject, cluster }, approvals),
    },
    {
      // The inventory lists neither new storage nor a target cluster.
      ...(!['storage', 'blue-green'].includes(kind) && { inventory: true }),
      faults: stopsBefore?.(subject) ?? [],
      restartAfterMs: 2000,
      during,
      async after(_, { state }) {
        expect(outcomeOf(state), runLog(state)).toBe(outcome);
        expect(state.followUps?.filter(({ code }) => code) ?? []).toEqual([]);
        expect(JSON.stringify(state)).not.toContain('app-secret');
        const acknowledged = await stopApplication();
        const stored = await subject.readKeys(state.switchovers.at(-1)?.to ?? subject.primary);
        expect(acknowledged).not.toEqual([]);
        expect(acknowledged.filter((key) => !stored.includes(key))).toEqual([]);
      },
    },
  );
}

const before = (activity: string, node?: string): PlannedFault => ({
  activity,
  at: 'before',
  nth: 1,
  ...(node && { node }),
});

/** Waits until the worker has reached an activity, and returns its node. */
async function reach(context: Context, activity: string, node?: string): Promise<string> {
  const find = () =>
    context.calls().find((call) => call.activity === activity && (!node || call.node === node));
  await expect.poll(find, { timeout: 240_000, interval: 20 }).toBeDefined();
  return find()?.node ?? '';
}

const untilWaiting = (context: Context) =>
  context.until(
    'the run waits for an operator',
    (s) => s.status.kind === 'blocked' || awaitedApproval(s) !== undefined,
  );

async function expectBlocked(context: Context, failure: object) {
  const state = await untilWaiting(context);
  expect(currentFailure(state), runLog(state)).toMatchObject(failure);
  return state;
}

async function approve<T>(context: Context, first?: () => Promise<T>): Promise<T | undefined> {
  const state = await untilWaiting(context);
  expect(awaitedApproval(state), runLog(state)).toBeDefined();
  const result = await first?.();
  await context.handle.approve({ planHash: state.plan?.hash ?? '' });
  return result;
}

export function detectsDrift(create: CreateSubject, kind: 'upgrade' | 'restart'): void {
  it(`${kind}: blocks a node that restarts with another setting, and a candidate that differs`, () =>
    play(create, {
      kind,
      stopsBefore: () => [before('startNode')],
      async during(context) {
        const { sample, handle } = context;
        const remedy: unknown = expect.stringContaining(`--accept ${sample.drift.risk}`);
        const node = await reach(context, 'startNode');
        const edit = () => addLine(sample.configFile(node), sample.drift.line);
        const revert = await edit();
        const repair = () =>
          revert()
            .then(() => sample.applyFile(node))
            .then(() => handle.retry());
        await expectBlocked(context, { code: 'RESTART_CHANGED', node, remedy });
        // A node whose check is skipped still differs at the switchover.
        await (kind === 'restart' ? handle.skip() : repair());

        await approve(context, async () => kind === 'upgrade' && edit().then(() => sample.applyFile(node)));
        const { switchovers } = await expectBlocked(context, { remedy });
        expect(switchovers).toMatchObject([{ result: 'restored' }]);
        await repair();
      },
    }));
}

export function detectsDamage(create: CreateSubject): void {
  it('does not complete until what worked before works again', () =>
    play(create, {
      stopsBefore: ({ primary, damage }) =>
        damage.precedesSwitchover ? [before('stopLeader', primary)] : [],
      approvals: ['switchover', 'finish'],
      async during(context) {
        const { primary, damage } = context.sample;
        await approve(context);
        const early =
          damage.precedesSwitchover &&
          (await reach(context, 'stopLeader', primary).then(() => damage.cause()));
        const repair = await approve(context, async () => early ?? damage.cause());
        await expectBlocked(context, { code: damage.code, step: 'finish' });
        await repair?.();
        await context.handle.retry();
      },
    }));
}

export function attemptsOnce(
  create: CreateSubject,
  kind: 'upgrade' | 'restart' = 'upgrade',
  activity = 'settlePrimary',
): void {
  it(`${kind}: interrupts clients only once for a switchover that fails`, () =>
    play(create, {
      kind,
      stopsBefore: ({ primary }) => [before(activity, primary)],
      async during(context) {
        const { primary, failure = expect.unreachable() } = context.sample;
        await approve(context);
        await reach(context, activity, primary);
        const repair = await failure.cause();
        await expectBlocked(context, { step: expect.stringMatching(/^switchover/) as string });
        expect(await failure.count()).toBe(1);
        await repair();
        await context.handle.retry();
      },
    }));
}

export function requiresProof(create: () => Promise<Application>, kind: Kind = 'upgrade'): void {
  it(`${kind}: does nothing irreversible after a write was lost`, () =>
    play(create, {
      kind,
      outcome: 'failed',
      async during(context) {
        const { switchovers } = await untilWaiting(context);
        // The probe may have started just before the approval.
        await approve(context, () => delay(3000).then(() => context.sample.loseProbeWrites()));
        expect((await expectBlocked(context, { code: 'WRITES_LOST' })).switchovers).toEqual(switchovers);
        expect(
          context
            .calls()
            .map(({ activity }) => activity)
            .join(),
        ).not.toMatch(/clearNode|dropStorage/);
        await context.handle.abort();
      },
    }));
}

export function detectsDamageAfterDrain(create: CreateSubject): void {
  it('drain: does not complete until what worked before works again', () =>
    play(create, {
      kind: 'drain',
      async during({ sample, client, cluster, handle }) {
        const repair = await sample.damage.cause();
        await expect(client.rejoin(cluster.name, replicaOf(sample))).rejects.toMatchObject({
          code: 'DAMAGE_DETECTED',
        });
        await repair();
        await handle.retry();
      },
    }));
}

export function detectsChangedRestart(create: CreateSubject, kind: 'storage' | 'in-place'): void {
  const activity = kind === 'storage' ? 'startNode' : 'prepareInPlace';
  it(`${kind}: blocks a node that restarts with another setting`, () =>
    play(create, {
      kind,
      stopsBefore: () => [before(activity)],
      async during(context) {
        const { sample, handle } = context;
        const node = kind === 'storage' ? replicaOf(sample) : sample.primary;
        await reach(context, activity);
        const revert = await addLine(sample.configFile(node), sample.drift.line);
        await expectBlocked(context, { code: 'RESTART_CHANGED' });
        await revert();
        await sample.applyFile(node);
        await handle.retry();
        await approve(context);
      },
    }));
}

export function guardsBlueGreen(create: CreateSubject): void {
  it('blue-green: blocks a target that differs, and a finalization without archiving or with a lost write', () =>
    play(create, {
      kind: 'blue-green',
      async during(context) {
        const { sample, handle } = context;
        const apply = () => sample.applyFile(sample.primary);
        const revert = await approve(context, async () => {
          const undo = await addLine(sample.configFile(sample.primary), sample.drift.line);
          await apply();
          return undo;
        });
        await expectBlocked(context, { message: expect.stringContaining('lock_timeout') as string });
        await revert?.().then(apply);
        await handle.retry();

        const repair = await approve(context, () => sample.damage.cause());
        await expectBlocked(context, { code: 'ARCHIVING_FAILED', step: 'accept' });
        await repair?.();
        const restore = (await sample.loseProbeWrites()) as Undo;
        await handle.retry();
        await expectBlocked(context, {
          code: 'WRITES_LOST',
          remedy: expect.not.stringContaining('abort') as string,
        });
        await restore();
        await handle.retry();
      },
    }));
}

export function guardsFormation(create: () => Promise<Application & Pick<Subject, 'damage'>>): void {
  it('formation: lists a setting that the conversion changes, and does not complete after damage', () =>
    play(create, {
      kind: 'formation',
      approvals: ['finish'],
      async during(context) {
        const { plan } = await untilWaiting(context);
        expect(plan?.notes.join()).toContain('a restart changes max-txn-ops');
        expect(context.calls().map(({ activity }) => activity)).toContain('verifyNodeFacts');
        const repair = await approve(context, () => context.sample.damage.cause());
        await expectBlocked(context, { code: 'DAMAGE_DETECTED' });
        await repair?.();
        await context.handle.retry();
      },
    }));
}

export function guardsReloadAfterDrain(create: CreateSubject): void {
  it('drain: does not apply an edit that was made on the primary in the meantime', () =>
    play(create, {
      kind: 'drain',
      async during({ sample, client, cluster }) {
        const rejoin = () => client.rejoin(cluster.name, replicaOf(sample));
        const revert = await addLine(sample.configFile(sample.primary), sample.drift.line);
        // The second attempt would pass if the first had reloaded the primary.
        for (let i = 0; i < 2; i++)
          await expect(rejoin()).rejects.toMatchObject({ code: 'CANDIDATE_DIFFERS' });
        await revert();
        await rejoin();
      },
    }));
}

export function switchesOver(system: string, create: CreateSubject): void {
  it(`switchover: moves the primary role of ${system} once, although the worker crashes`, () =>
    play(create, {
      kind: 'switchover',
      stopsBefore: ({ primary }) => [before('settlePrimary', primary)],
      async during(context) {
        const { sample } = context;
        await approve(context);
        const state = await context.until('the run has ended', (s) =>
          ['ended', 'blocked'].includes(s.status.kind),
        );
        const to = system === 'vault' ? expect.not.stringContaining(sample.primary) : replicaOf(sample);
        expect(state, runLog(state)).toMatchObject({
          status: { outcome: 'completed' },
          switchovers: [{ from: sample.primary, to, result: 'done' }],
          writes: { lost: 0 },
          leftUndone: [],
        });
      },
    }));
}
