import { defaultPayloadConverter } from '@temporalio/common';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Activities, GateName, GateVerdict, RunState } from '../../../core/index.js';
import { withoutData } from '../../fakes/model-disks.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { Model } from '../../fakes/model.js';
import { createTemporalHarness, type TestRun } from './harness.js';

let harness: Awaited<ReturnType<typeof createTemporalHarness>>;
beforeAll(async () => {
  harness = await createTemporalHarness();
});
afterAll(() => harness.close());

/** The activities that evaluate a gate without returning a verdict. */
const implicitGates: Partial<Record<keyof Activities, GateName>> = {
  saveBackup: 'backup-verified',
  findObstacles: 'no-obstacles',
  hashRanges: 'copies-equal',
  compareTables: 'copies-equal',
};

/** Background checks do not block a step. Their shorter timeout identifies them in the history. */
const backgroundTimeoutSeconds = 120;

/** Returns the gates that each step evaluated, according to the workflow history. */
async function gatesByStep(run: TestRun, state: RunState): Promise<Record<string, GateName[]>> {
  const { events } = await harness.client.workflow.getHandle(run.handle.workflowId).fetchHistory();
  const evaluated: Record<string, Set<GateName>> = Object.fromEntries(
    state.steps.map((s) => [s.id, new Set<GateName>()]),
  );
  const steps = new Map<string, Set<GateName> | undefined>();
  for (const event of events ?? []) {
    const scheduled = event.activityTaskScheduledEventAttributes;
    const completed = event.activityTaskCompletedEventAttributes;
    if (scheduled && Number(scheduled.startToCloseTimeout?.seconds) !== backgroundTimeoutSeconds) {
      const at = Number(event.eventTime?.seconds) * 1000 + (event.eventTime?.nanos ?? 0) / 1e6;
      const step = state.steps.findLast((s) => Date.parse(s.startedAt) <= at);
      const names = step && evaluated[step.id];
      steps.set(String(event.eventId), names);
      const name = implicitGates[scheduled.activityType?.name as keyof Activities];
      if (name !== undefined) names?.add(name);
    }
    if (completed) {
      const [payload] = completed.result?.payloads ?? [];
      const result = payload && defaultPayloadConverter.fromPayload<unknown>(payload);
      const names = steps.get(String(completed.scheduledEventId));
      for (const { name } of verdictsIn(result)) names?.add(name);
    }
  }
  return Object.fromEntries(Object.entries(evaluated).map(([id, names]) => [id, [...names].sort()]));
}

/** Extracts the gate verdicts from an activity result. */
function verdictsIn(result: unknown): readonly Pick<GateVerdict, 'name'>[] {
  if (typeof result !== 'object' || result === null) return [];
  if ('fenced' in result) return [{ name: 'candidate-at-fence' }];
  if ('verdicts' in result) return result.verdicts as readonly GateVerdict[];
  return 'verdict' in result && 'required' in result ? [result as GateVerdict] : [];
}

const leveled = (from: string): Model => new Model(from, undefined, { levels: true });

const runs: Record<string, () => Promise<TestRun>> = {
  'an upgrade with a fence': () => harness.start(new Model()),
  'an upgrade that raises the feature level': () =>
    harness.start(leveled('3.5.1'), { to: '3.6.0', switch: { approval: false, burnIn: '50ms' } }),
  'a downgrade': () => harness.start(leveled('3.6.0'), { to: '3.5.1', switch: { approval: false } }),
  'a formation': () => harness.form(new Model('3.6.0', undefined, { levels: true, standalone: true })),
  'a growth': () => harness.grow(withoutData(new Model(), ['b', 'c']), { add: ['b', 'c'] }),
  'a migration': () => harness.migrate(new MigrationModel()),
};

describe('R-PLAN-1: the plan lists exactly the gates that its steps evaluate', () => {
  it.concurrent.each(Object.entries(runs))('%s', async (_name, start) => {
    const run = await start();
    const state = await run.result();
    expect(state.status).toMatchObject({ kind: 'ended', outcome: 'completed' });
    const planned = Object.fromEntries((state.plan?.steps ?? []).map((s) => [s.id, [...s.gates].sort()]));
    expect(Object.keys(planned).length).toBeGreaterThan(3);
    const evaluated = await gatesByStep(run, state);
    // A step without gates can appear in only the plan or only the history.
    const none = Object.fromEntries(
      [...Object.keys(planned), ...Object.keys(evaluated)].map((id) => [id, []]),
    );
    expect({ ...none, ...evaluated }).toEqual({ ...none, ...planned });
  });
});
