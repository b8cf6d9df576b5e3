import { createHash } from 'node:crypto';
import { ClusterSpec } from '../../../core/spec.js';
import {
  objectionToTrain,
  recordRequest,
  takeControl,
  type TrainControl,
  type TrainControlInput,
} from '../../../core/train/controls.js';
import type { MetricVerdict } from '../../../core/train/decide/halt.js';
import { asksOf } from '../../../core/train/decide/learn.js';
import { decide } from '../../../core/train/decide/next.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import {
  type ActionOutcome,
  newTrain,
  progressIn,
  type SeenRun,
  statusOf,
  takeDecision,
  takeOutcome,
  type TrainAction,
  type TrainMessage,
} from '../../../core/train/state.js';
import { packTrain } from '../../../temporal/train-payload.js';

export const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
/** A Tuesday, 11:00 in Berlin. */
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

export const specOf = (written: object): ReleaseTrainSpec =>
  ReleaseTrainSpec.parse({
    name: 'minor',
    to: '17.10',
    waves: [{ clusters: 'others' }],
    notify: [{ slack: 'env:SLACK' }],
    ...written,
  });

type Given = readonly (string | ClusterSpec)[];
export const documentsOf = (written: object, given: Given) =>
  throughJson(
    packTrain(
      specOf(written),
      given.map((c) => (typeof c === 'string' ? cluster(c) : c)),
    ),
  );

export type Ended = Partial<Extract<SeenRun, { kind: 'ended' }>>;
type Planned = Partial<Extract<ActionOutcome, { kind: 'planned' }>>;

/** A train whose world is written by hand: what is not set there goes well. */
export function trainOf(written: object, given: Given) {
  const iso = (): string => new Date(desk.now).toISOString();
  const usual = (action: TrainAction): ActionOutcome => {
    if (action.kind === 'notify') desk.told.push(action.message);
    if (action.kind !== 'plan' && action.kind !== 'start') return { kind: 'done' };
    if (desk.runs.get(action.cluster)?.kind === 'busy') return { kind: 'busy' };
    if (action.kind === 'plan')
      return {
        kind: 'planned',
        plan: 'possible',
        why: '',
        from: ['17.5'],
        risks: [],
        ...desk.plans(action.cluster),
      };
    const run = { runId: crypto.randomUUID(), startedAt: iso() };
    desk.runs.set(action.cluster, { kind: 'open', ...run });
    return { kind: 'started', ...run };
  };
  const openRun = (name: string) => {
    const run = desk.runs.get(name);
    if (run?.kind !== 'open') throw new RangeError(`${name} has no run in progress`);
    return run;
  };
  const desk = {
    now: tuesday,
    state: newTrain(documentsOf(written, given), crypto.randomUUID(), new Date(tuesday).toISOString()),
    runs: new Map<string, SeenRun>(),
    metrics: {} as Record<string, MetricVerdict>,
    plans: (() => ({})) as (cluster: string) => Planned,
    /** Instead of what is usual. */
    answer: (() => undefined) as (action: TrainAction) => ActionOutcome | undefined,
    /** What was delivered. */
    told: [] as TrainMessage[],
    /** Before each decision, and after it. */
    onTurn: (): void => undefined,

    /** One look and its decision, whose actions stay underway. */
    decide(began?: number): readonly TrainAction[] | undefined {
      const runs = asksOf(desk.state).map(
        ({ cluster: name }) => [name, desk.runs.get(name) ?? { kind: 'none' }] as const,
      );
      desk.onTurn();
      const decision = decide(
        desk.state,
        { runs: Object.fromEntries(runs), metrics: desk.metrics, began },
        desk.now,
        digest,
      );
      const taken = decision && throughJson(decision);
      if (taken) takeDecision(desk.state, taken);
      desk.onTurn();
      return taken?.actions;
    },
    /** Until there is no news. @returns what was done with clusters */
    settle(afterMs = 0): string[] {
      desk.now += afterMs;
      const taken: string[] = [];
      for (let turns = 0; turns < 500; turns++) {
        for (const action of desk.state.underway)
          takeOutcome(desk.state, action, desk.answer(action) ?? usual(action));
        const actions = desk.decide();
        if (!actions) return taken;
        taken.push(...actions.flatMap((a) => (a.kind === 'notify' ? [] : [`${a.kind} ${a.cluster}`])));
      }
      throw new RangeError(`the train does not come to rest: ${taken.slice(-5).join(', ')}`);
    },
    end(name: string, how: Ended = {}): void {
      const { runId, startedAt } = openRun(name);
      desk.runs.set(name, {
        kind: 'ended',
        runId,
        startedAt,
        endedAt: iso(),
        outcome: 'completed',
        plan: 'possible',
        ...how,
      });
    },
    /** The run ends, and the train does what follows. */
    finish(name: string, how: Ended = {}): string[] {
      desk.end(name, how);
      return desk.settle();
    },
    waits(name: string, phase?: 'blocked' | 'paused' | 'waiting-for-window'): void {
      desk.runs.set(name, { ...openRun(name), waits: phase && { phase, why: `the run is ${phase}` } });
    },
    /** @returns why it is refused */
    ask(action: TrainControl, input: TrainControlInput = {}): string | undefined {
      const whole = { by: 'ann', reason: 'as agreed', ...input };
      const objection = objectionToTrain(desk.state, action, whole);
      if (objection === undefined)
        recordRequest(desk.state, action, whole, iso(), true, takeControl(desk.state, action, whole, iso()));
      return objection;
    },
    approve: (): string | undefined => desk.ask('approve', { planHash: desk.state.progress.approval?.hash }),
    update: (changes: object, clusters = given): string | undefined =>
      desk.ask('update', { documents: documentsOf({ ...written, ...changes }, clusters) }),
    statusOf: (name: string) => statusOf(desk.state, name, progressIn(desk.state, name)),
    status: () => desk.state.progress.status,
    waitsFor: (): string[] => desk.state.progress.waits.map((w) => `${w.kind}: ${w.text}`),
    toldOf: (kind: TrainMessage['kind']): TrainMessage[] => desk.told.filter((m) => m.kind === kind),
  };
  return desk;
}
export type Desk = ReturnType<typeof trainOf>;
