import { createHash } from 'node:crypto';
import { ClusterSpec } from '../../../core/spec.js';
import {
  whyTrainRejects,
  recordRequest,
  applyTrainControl,
  type TrainControl,
  type TrainControlInput,
} from '../../../core/train/controls.js';
import type { MetricVerdict } from '../../../core/train/decide/halt.js';
import { runQueries } from '../../../core/train/decide/update-progress.js';
import { decide } from '../../../core/train/decide/next.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import {
  type ActionOutcome,
  newTrain,
  storedProgress,
  type RunObservation,
  statusOf,
  applyDecision,
  recordOutcome,
  type TrainAction,
  type TrainMessage,
} from '../../../core/train/state.js';
import { packTrain } from '../../../adapters/temporal/train-payload.js';

/*
 * Simulates a release train (a fleet upgrade in waves) without Temporal. The real decision logic runs against
 * a clock, cluster runs and metrics that the test controls.
 */

export const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
/** The simulation starts on a Tuesday at 11:00 Berlin time. */
const tuesday = Date.parse('2027-01-12T10:00:00Z');
export const officeHours = [
  { days: ['tue', 'wed', 'thu'], from: '10:00', to: '16:00', timezone: 'Europe/Berlin' },
];

const digest = (text: string): string => createHash('sha256').update(text).digest('hex');
const throughJson = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

export const cluster = (name: string, more: object = {}): ClusterSpec =>
  ClusterSpec.parse({
    name,
    system: 'postgres',
    ...more,
    nodes: [1, 2, 3].map((n) => ({ id: `n${n}`, address: `${name}-${n}:5432`, host: { kind: 'local' } })),
  });

export const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `db-${i}`);

export const specOf = (spec: object): ReleaseTrainSpec =>
  ReleaseTrainSpec.parse({
    name: 'minor',
    to: '17.10',
    waves: [{ clusters: 'others' }],
    notify: [{ slack: 'env:SLACK' }],
    ...spec,
  });

type Clusters = readonly (string | ClusterSpec)[];
export const documentsOf = (spec: object, given: Clusters) =>
  throughJson(
    packTrain(
      specOf(spec),
      given.map((c) => (typeof c === 'string' ? cluster(c) : c)),
    ),
  );

export type Ended = Partial<Extract<RunObservation, { kind: 'ended' }>>;
type Planned = Partial<Extract<ActionOutcome, { kind: 'planned' }>>;

/** Creates a simulated train. Every action succeeds unless the test overrides its outcome. */
export function createTrain(spec: object, given: Clusters) {
  const iso = (): string => new Date(train.now).toISOString();
  const defaultOutcome = (action: TrainAction): ActionOutcome => {
    if (action.kind === 'notify') train.told.push(action.message);
    if (action.kind === 'finalize') train.waits(action.cluster);
    if (action.kind !== 'plan' && action.kind !== 'start') return { kind: 'done' };
    if (train.runs.get(action.cluster)?.kind === 'busy') return { kind: 'busy' };
    if (action.kind === 'plan')
      return {
        kind: 'planned',
        plan: 'possible',
        why: '',
        from: ['17.5'],
        risks: [],
        ...train.plans(action.cluster),
      };
    const run = { runId: crypto.randomUUID(), startedAt: iso() };
    train.runs.set(action.cluster, { kind: 'open', ...run });
    return { kind: 'started', ...run };
  };
  const openRun = (name: string) => {
    const run = train.runs.get(name);
    if (run?.kind !== 'open') throw new RangeError(`${name} has no run in progress`);
    return run;
  };
  const train = {
    now: tuesday,
    state: newTrain(documentsOf(spec, given), crypto.randomUUID(), new Date(tuesday).toISOString()),
    runs: new Map<string, RunObservation>(),
    metrics: {} as Record<string, MetricVerdict>,
    plans: (() => ({})) as (cluster: string) => Planned,
    /** Overrides an action's outcome. Returning `undefined` selects the default. */
    answer: (() => undefined) as (action: TrainAction) => ActionOutcome | undefined,
    /** The delivered notifications. */
    told: [] as TrainMessage[],
    /** Runs before and after each decision. */
    onTurn: (): void => undefined,

    /** Observes once and applies the decision, leaving its actions pending. Returns `undefined` if idle. */
    decide(began?: number): readonly TrainAction[] | undefined {
      const runs = runQueries(train.state).map(
        ({ cluster: name }) => [name, train.runs.get(name) ?? { kind: 'none' }] as const,
      );
      train.onTurn();
      const decision = decide(
        train.state,
        { runs: Object.fromEntries(runs), metrics: train.metrics, began },
        train.now,
        digest,
      );
      const taken = decision && throughJson(decision);
      if (taken) applyDecision(train.state, taken);
      train.onTurn();
      return taken?.actions;
    },
    /** Advances the clock and runs the train until it is idle. Returns the actions taken on clusters. */
    settle(afterMs = 0): string[] {
      train.now += afterMs;
      const taken: string[] = [];
      for (let turns = 0; turns < 500; turns++) {
        for (const action of train.state.underway)
          recordOutcome(train.state, action, train.answer(action) ?? defaultOutcome(action));
        const actions = train.decide();
        if (!actions) return taken;
        taken.push(...actions.flatMap((a) => (a.kind === 'notify' ? [] : [`${a.kind} ${a.cluster}`])));
      }
      throw new RangeError(`the train does not come to rest: ${taken.slice(-5).join(', ')}`);
    },
    end(name: string, how: Ended = {}): void {
      const { runId, startedAt } = openRun(name);
      train.runs.set(name, {
        kind: 'ended',
        runId,
        startedAt,
        endedAt: iso(),
        outcome: 'completed',
        plan: 'possible',
        ...how,
      });
    },
    /** Ends a cluster's run and returns the actions that follow. */
    finish(name: string, how: Ended = {}): string[] {
      train.end(name, how);
      return train.settle();
    },
    /** Pauses a run before its finalization, and returns the actions that follow. */
    cutOver(name: string, held: Pick<Ended, 'lost' | 'gapMs'> = {}): string[] {
      train.runs.set(name, { ...openRun(name), held, waits: { phase: 'paused', why: 'cut over' } });
      return train.settle();
    },
    waits(name: string, phase?: 'blocked' | 'paused' | 'waiting-for-window'): void {
      train.runs.set(name, {
        ...openRun(name),
        held: undefined,
        waits: phase && { phase, why: `the run is ${phase}` },
      });
    },
    /** Sends an operator request. Returns the reason for rejection, or `undefined` if it is accepted. */
    ask(action: TrainControl, input: TrainControlInput = {}): string | undefined {
      const whole = { by: 'ann', reason: 'as agreed', ...input };
      const objection = whyTrainRejects(train.state, action, whole);
      if (objection === undefined)
        recordRequest(
          train.state,
          action,
          whole,
          iso(),
          true,
          applyTrainControl(train.state, action, whole, iso()),
        );
      return objection;
    },
    approve: (): string | undefined =>
      train.ask('approve', { planHash: train.state.progress.approval?.hash }),
    update: (changes: object, clusters = given): string | undefined =>
      train.ask('update', { documents: documentsOf({ ...spec, ...changes }, clusters) }),
    statusOf: (name: string) => statusOf(train.state, name, storedProgress(train.state, name)),
    status: () => train.state.progress.status,
    waitsFor: (): string[] => train.state.progress.waits.map((w) => `${w.kind}: ${w.text}`),
    toldOf: (kind: TrainMessage['kind']): TrainMessage[] => train.told.filter((m) => m.kind === kind),
  };
  return train;
}
export type TrainSimulator = ReturnType<typeof createTrain>;
