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

/** Activities that stand for a verdict without returning one. */
const standFor: Partial<Record<keyof Activities, GateName>> = {
  saveBackup: 'backup-verified',
  findObstacles: 'no-obstacles',
  hashRanges: 'copies-equal',
};

/** Looks that nothing waits for have a shorter time than anything else, s. */
const glanceSeconds = 120;

/** Step → every gate that it has asked, read from the history of the run. */
async function askedBy(run: TestRun, state: RunState): Promise<Record<string, GateName[]>> {
  const { events } = await harness.client.workflow.getHandle(run.handle.workflowId).fetchHistory();
  const asked: Record<string, Set<GateName>> = Object.fromEntries(
    state.steps.map((s) => [s.id, new Set<GateName>()]),
  );
  const steps = new Map<string, Set<GateName> | undefined>();
  for (const event of events ?? []) {
    const scheduled = event.activityTaskScheduledEventAttributes;
    const completed = event.activityTaskCompletedEventAttributes;
    if (scheduled && Number(scheduled.startToCloseTimeout?.seconds) !== glanceSeconds) {
      const at = Number(event.eventTime?.seconds) * 1000 + (event.eventTime?.nanos ?? 0) / 1e6;
      const step = state.steps.findLast((s) => Date.parse(s.startedAt) <= at);
      const names = step && asked[step.id];
      steps.set(String(event.eventId), names);
      const name = standFor[scheduled.activityType?.name as keyof Activities];
      if (name !== undefined) names?.add(name);
    }
    if (completed) {
      const [payload] = completed.result?.payloads ?? [];
      const result = payload && defaultPayloadConverter.fromPayload<unknown>(payload);
      const names = steps.get(String(completed.scheduledEventId));
      for (const { name } of verdictsIn(result)) names?.add(name);
    }
  }
  return Object.fromEntries(Object.entries(asked).map(([id, names]) => [id, [...names].sort()]));
}

/** Of one verdict, or of a wait for many. */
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

describe('R-PLAN-1: the plan names exactly the gates that its steps ask for', () => {
  it.concurrent.each(Object.entries(runs))('%s', async (_name, start) => {
    const run = await start();
    const state = await run.result();
    expect(state.status).toMatchObject({ kind: 'ended', outcome: 'completed' });
    const planned = Object.fromEntries((state.plan?.steps ?? []).map((s) => [s.id, [...s.gates].sort()]));
    expect(Object.keys(planned).length).toBeGreaterThan(3);
    const asked = await askedBy(run, state);
    // A step that asks for nothing is on one side only: the plan is made before, the end comes after the last step.
    const none = Object.fromEntries([...Object.keys(planned), ...Object.keys(asked)].map((id) => [id, []]));
    expect({ ...none, ...asked }).toEqual({ ...none, ...planned });
  });
});
