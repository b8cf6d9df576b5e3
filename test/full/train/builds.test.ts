import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Train, TrainDecision } from '../../../core/train/state.js';
import { startDedicatedTemporal } from '../../support/dedicated-temporal.js';
import { endedRuns, type History, payloadsIn, statusesOf } from '../../support/train/trains.js';
import { createFleetLab } from '../../support/train/workers.js';

/**
 * The decision module of the later build. It starts the clusters of a wave in reverse order, and counts its
 * decisions in a field that the earlier build does not know.
 */
const laterDecision = `
import { decide as before } from './before.js';
export * from './before.js';
export function decide(train, ...more) {
  const decision = before({ ...train, fleet: { ...train.fleet, clusters: train.fleet.clusters.toReversed() } }, ...more);
  return decision && { ...decision, progress: { ...decision.progress, counted: (train.progress.counted ?? 0) + 1 } };
}`;

type Decision = TrainDecision & { readonly progress: { readonly counted?: number } };

/** Returns each decision with the train state that was its input and the PID of the worker that made it. */
function decisionsIn(histories: readonly History[]) {
  const read = (attributes: unknown): unknown => JSON.parse(String(payloadsIn(attributes)[0]));
  return histories.flatMap(({ events }) =>
    (events ?? []).flatMap(({ activityTaskCompletedEventAttributes: done }) => {
      const asked = done && events?.[Number(done.scheduledEventId) - 1]?.activityTaskScheduledEventAttributes;
      if (!done || asked?.activityType?.name !== 'watchTrain') return [];
      const { train } = read(asked.input) as { train: Train & Decision };
      return [{ train, decision: read(done.result) as Decision, pid: Number.parseInt(done.identity ?? '') }];
    }),
  );
}

it('R-TRAIN-1: failure 13: a train survives a worker upgrade that changes its decision logic', async () => {
  // The shared Temporal server dispatches each activity eagerly to the worker that runs its workflow.
  const temporal = await startDedicatedTemporal();
  const fleetLab = await createFleetLab();
  onTestFinished(async () => {
    await fleetLab.close();
    await temporal.stop();
  });
  const [former, later] = [await fleetLab.build(), await fleetLab.build()];
  const decide = join(later, 'dist/core/train/decide');
  await rename(join(decide, 'next.js'), join(decide, 'before.js'));
  await writeFile(join(decide, 'next.js'), laterDecision);
  const members = [2, 6, 2].map((count) =>
    Array.from({ length: count }, (_, i) => fleetLab.cluster(i === 0 ? '1.0' : '1.1')),
  );
  /** Returns the waves, of which the one at index `soaking` soaks until the test updates the train. */
  const waves = (soaking: number) =>
    members.map((some, i) => ({ clusters: some.map((c) => c.name), soak: i === soaking ? '1h' : '0s' }));
  const soaks = (wave: string) => (t: Train) =>
    t.progress.wave === wave && t.progress.waits.some((w) => w.kind === 'soak');

  const old = await fleetLab.worker(former);
  const train = await fleetLab.start(members.flat(), { waves: waves(0) });
  await train.until(soaks('wave-1'));
  const fresh = await fleetLab.worker(later);
  const isLater = ({ pid }: { pid: number }): boolean => fresh.pids.includes(pid);
  const isKept = (d: ReturnType<typeof decisionsIn>[number]) =>
    !isLater(d) && d.train.progress.counted !== undefined;
  // Temporal assigns each poll to an arbitrary worker, so repeat until both builds have decided.
  for (let i = 0; i < 100 && !decisionsIn(await train.histories()).some(isKept); i++) await train.update({});
  await train.update({ waves: waves(1) });
  await train.until(soaks('wave-2'));
  await old.stop();
  await train.update({ waves: waves(-1) });
  const end = await train.result();

  expect(statusesOf(end)).toEqual(
    members.flatMap((some) => some.map((_, i) => (i === 0 ? 'done' : 'already'))),
  );
  const histories = await train.histories();
  const decisions = decisionsIn(histories);
  console.log(decisions.map((each) => (isLater(each) ? 'later' : 'former')).join(' '));
  expect(decisions.some(isKept)).toBe(true);
  for (const each of decisions) {
    const { counted } = each.train.progress;
    expect(each.decision.progress.counted).toBe(isLater(each) ? (counted ?? 0) + 1 : counted);
  }
  const starts = decisions.flatMap((each) =>
    each.decision.actions.flatMap((action) =>
      action.kind === 'start' ? [{ ...each, cluster: action.cluster }] : [],
    ),
  );
  for (const start of starts) {
    const { fleet, progress } = start.train;
    const pending = fleet.clusters.filter(
      (c) => c.wave === start.decision.progress.wave && !progress.clusters[c.name],
    );
    expect(start.cluster).toBe(pending.at(isLater(start) ? -1 : 0)?.name);
  }
  expect([starts.at(0), starts.at(-1)].map((start) => start && isLater(start))).toEqual([false, true]);
  for (const cluster of members.flat()) {
    expect(await endedRuns(fleetLab.client, cluster)).toHaveLength(1);
    expect(fleetLab.model(cluster).nodes.map((n) => n.version)).toEqual(['1.1', '1.1']);
  }
  const failed = histories
    .flatMap((h) => h.events ?? [])
    .map((e) => e.workflowTaskFailedEventAttributes?.failure?.message);
  expect(failed.filter((message) => /determinis/i.test(message ?? ''))).toEqual([]);
  expect([old.pids.length, fresh.pids.length]).toEqual([1, 1]);
});
