import { createHash } from 'node:crypto';
import { ClusterSpec, ReleaseTrainSpec } from '../../../core/index.js';
import {
  recordRequest,
  applyTrainControl,
  type TrainControl,
  type TrainControlInput,
} from '../../../core/train/controls.js';
import { runQueries } from '../../../core/train/decide/update-progress.js';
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
import { packTrain } from '../../../adapters/temporal/train-payload.js';

/** Untrusted text from a user or server, which HTML, Markdown and terminal output must escape. */
const hostile = '<script>alert(1)</script> [a](http://b.example) *c* `d` | _e_ \u001b[2J';

const minuteMs = 60_000;
const digest = (text: string): string => createHash('sha256').update(text).digest('hex');

/**
 * Simulates a release train with the real decision logic and returns every state. The train starts on a
 * Monday, and each run takes twenty minutes. `db-2` fails once and is retried after an hour. The last wave is
 * approved after two hours.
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
  const sendControl = (action: TrainControl, input: TrainControlInput): void => {
    const request = { by: 'ada', reason: hostile, ...input };
    recordRequest(train, action, request, at(), true, applyTrainControl(train, action, request, at()));
  };
  const observeRun = (cluster: string, runId: string | undefined, attempt: number): RunObservation => {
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
      runQueries(train).map((a) => [a.cluster, observeRun(a.cluster, a.runId, a.attempt)]),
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
      sendControl('retry', { cluster: 'db-2' });
      sendControl('resume', {});
    } else if (approval && now > Date.parse(approval.since) + 120 * minuteMs)
      sendControl('approve', { planHash: approval.hash });
    if (now > Date.parse('2027-03-01'))
      throw new Error(`the train does not end: ${JSON.stringify(train.progress.waits)}`);
  }
  return states;
}

const defaultStates = trainStates();

function first(predicate: (train: Train) => boolean): Train {
  const found = defaultStates.find(predicate);
  if (!found) throw new Error(`the train is never so: ${predicate.toString()}`);
  return found;
}

/** Selected states of a train with six clusters. */
export const trains = {
  all: defaultStates,
  closed: first((t) => t.progress.waits.some((w) => w.kind === 'window')),
  halted: first((t) => t.progress.status === 'halted'),
  asking: first((t) => t.progress.approval !== undefined),
  completed: first((t) => t.progress.isOver === true),
};
