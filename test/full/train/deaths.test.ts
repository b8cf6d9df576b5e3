import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { faultFiles, firedFaults, type PlannedFault } from '../../../lab/faults.js';
import { mortalTemporal } from '../../support/mortal-temporal.js';
import { actionsIn, endedRuns, statusesOf } from '../../support/train/trains.js';
import { createYard } from '../../support/train/workers.js';

it('R-TRAIN-1: failure 1: the worker is killed after a start and before its answer; the run is found, not started twice', async () => {
  const yard = await createYard();
  onTestFinished(() => yard.close());
  const fault: PlannedFault = { activity: 'actForTrain', at: 'after', nth: 1 };
  await writeFile(join(yard.directory, faultFiles.planFile), JSON.stringify([fault]));
  const worker = await yard.worker(await yard.build(), { ROLLGATE_FAULTS: yard.directory });
  const cluster = yard.cluster();
  const train = await yard.start([cluster], {});
  expect(statusesOf(await train.result())).toEqual(['done']);
  expect([firedFaults(yard.directory).length, worker.pids.length]).toEqual([1, 2]);
  expect(await endedRuns(yard.client, cluster)).toHaveLength(1);
});

it('R-TRAIN-1, R-TRAIN-2: failure 10: Temporal and the worker are away over the end of a soak and of a window; then one at a time, in the next window', async () => {
  const temporal = await mortalTemporal();
  const yard = await createYard();
  onTestFinished(async () => {
    await yard.close();
    await temporal.stop();
  });
  const build = await yard.build();
  const worker = await yard.worker(build);
  const [first, ...others] = [yard.cluster('1.1'), yard.cluster('1.1'), yard.cluster(), yard.cluster('1.1')];
  const waves = (soakMs: number) => [{ clusters: [first.name], soak: `${soakMs}ms` }, { clusters: 'others' }];
  const train = await yard.start([first, ...others], { waves: waves(3_600_000) });
  const { progress } = await train.until((t) => t.progress.waits.some((wait) => wait.kind === 'soak'));

  const soakEnds = Date.now() + 20_000;
  const closes = soakEnds + 5000;
  const clock = (time: number): string => new Date(time).toISOString().slice(11, 19);
  const soon = { waves: waves(soakEnds - Date.parse(progress.waves['wave-1']?.doneAt ?? '')) };
  const window = (to: number) => [{ from: clock(closes - 3_600_000), to: clock(to), timezone: 'UTC' }];
  await train.update({ ...soon, windows: window(closes) });
  worker.kill();
  await worker.stop();
  expect(Date.now()).toBeLessThan(soakEnds);
  await temporal.lose(closes - Date.now());
  await yard.worker(build);

  const waiting = await train.until((t) => t.progress.waits.some((wait) => wait.kind === 'window'));
  expect([waiting.progress.wave, statusesOf(waiting)]).toEqual([
    'wave-2',
    ['already', 'pending', 'pending', 'pending'],
  ]);
  await train.update({ ...soon, windows: window(closes + 3 * 3_600_000) });
  expect(statusesOf(await train.result())).toEqual(['already', 'already', 'done', 'already']);
  expect(actionsIn(await train.histories())).toEqual([first, ...others].map((c) => `start ${c.name}`));
  const runs = (await Promise.all(others.map((cluster) => endedRuns(yard.client, cluster)))).flat();
  const times = runs.flatMap((run) => [Number(run.startTime), Number(run.closeTime)]);
  expect(times).toHaveLength(6);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
});
