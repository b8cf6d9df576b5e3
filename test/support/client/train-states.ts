import { createHash } from 'node:crypto';
import { ClusterSpec, ReleaseTrainSpec } from '../../../core/index.js';
import {
  recordRequest,
  applyTrainControl,
  type TrainControl,
  type TrainControlInput,
} from '../../../core/train/controls.js';
import { runQueries } from '../../../core/train/decide/learn.js';
import { decide } from '../../../core/train/decide/next.js';
import {
  type ActionOutcome,
  newTrain,
  type RunObservation,
  applyDecision,
  recordOutcome,
  type Train,
  type TrainAction,
} from '../../../core/train/state.js';
import { packTrain } from '../../../temporal/train-payload.js';

/** What people and servers say may be anything. */
const hostile = '<script>alert(1)</script> [a](http://b.example) *c* `d` | _e_ \u001b[2J';

const minuteMs = 60_000;
const digest = (text: string): string => createHash('sha256').update(text).digest('hex');

/**
 * Each state of a train from Monday on, by its real decisions: `db-2` fails once, a person retries it after an hour and approves the
 * last wave after two; a run takes twenty minutes.
 */
export function trainStates(count = 6): Train[] {
  const spec = ReleaseTrainSpec.parse({
    name: 'postgres-17.10',
    to: '17.10',
    waves: [
      { name: 'canary', clusters: ['db-0'], soak: '2h' },
      { name: 'small', clusters: { tier: '3' }, atOnce: Math.ceil(count / 30) },
      { name: 'rest', clusters: 'others', atOnce: Math.ceil(count / 30), approval: true },
    ],
    windows: [{ days: ['tue', 'wed'], from: '10:00', to: '16:00', timezone: 'Europe/Berlin' }],
  });
  const clusters = Array.from({ length: count }, (_, i) =>
    ClusterSpec.parse({
      name: `db-${i}`,
      system: 'postgres',
      settings: {},
      labels: { tier: i < count / 2 ? '3' : '1' },
      nodes: [{ id: 'pg-1', address: `db-${i}:5432`, host: { kind: 'local' } }],
    }),
  );
  let now = Date.parse('2027-01-11T20:00:00Z');
  const at = (): string => new Date(now).toISOString();
  const train = newTrain(packTrain(spec, clusters), '7f3c1c1e-0000-4000-8000-000000000002', at());
  const ask = (action: TrainControl, input: TrainControlInput): void => {
    const said = { by: 'ada', reason: hostile, ...input };
    recordRequest(train, action, said, at(), true, applyTrainControl(train, action, said, at()));
  };
  const seen = (cluster: string, runId: string | undefined, attempt: number): RunObservation => {
    const { startedAt = '' } = train.progress.clusters[cluster] ?? {};
    if (runId === undefined) return { kind: 'none' };
    if (now < Date.parse(startedAt) + 20 * minuteMs) return { kind: 'open', runId, startedAt };
    const end =
      cluster === 'db-2' && attempt === 1
        ? ({ outcome: 'rolled-back', why: hostile } as const)
        : ({ outcome: 'completed' } as const);
    return {
      kind: 'ended',
      runId,
      startedAt,
      endedAt: at(),
      acknowledged: 1000,
      lost: 0,
      gapMs: cluster === 'db-1' ? 412 : 300,
      ...end,
    };
  };
  const outcomeOf = (action: TrainAction): ActionOutcome => {
    if (action.kind === 'start')
      return { kind: 'started', runId: digest(action.title + at()).slice(0, 32), startedAt: at() };
    return action.kind === 'plan'
      ? { kind: 'planned', plan: 'possible', why: '', from: ['17.5'], risks: ['asynchronous-replication'] }
      : { kind: 'done' };
  };
  const states: Train[] = [];
  while (!train.progress.isOver) {
    const runs = Object.fromEntries(
      runQueries(train).map((a) => [a.cluster, seen(a.cluster, a.runId, a.attempt)]),
    );
    const decision = decide(train, { runs, metrics: {} }, now, digest);
    if (decision) {
      applyDecision(train, decision);
      for (const action of decision.actions) recordOutcome(train, action, outcomeOf(action));
      states.push(structuredClone(train));
      continue;
    }
    now += 10 * minuteMs;
    const { status, halt, approval } = train.progress;
    if (status === 'halted' && now > Date.parse(halt?.at ?? '') + 60 * minuteMs) {
      ask('retry', { cluster: 'db-2' });
      ask('resume', {});
    } else if (approval && now > Date.parse(approval.since) + 120 * minuteMs)
      ask('approve', { planHash: approval.hash });
    if (now > Date.parse('2027-03-01'))
      throw new Error(`the train does not end: ${JSON.stringify(train.progress.waits)}`);
  }
  return states;
}

const ofSix = trainStates();

function first(holds: (train: Train) => boolean): Train {
  const found = ofSix.find(holds);
  if (!found) throw new Error(`the train is never so: ${holds.toString()}`);
  return found;
}

/** A train of six clusters. */
export const trains = {
  all: ofSix,
  closed: first((t) => t.progress.waits.some((w) => w.kind === 'window')),
  halted: first((t) => t.progress.status === 'halted'),
  asking: first((t) => t.progress.approval !== undefined),
  completed: first((t) => t.progress.isOver === true),
};
