import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { faultFiles, firedFaults, type PlannedFault } from '../../../lab/faults.js';
import { startDedicatedTemporal } from '../../support/dedicated-temporal.js';
import { actionsIn, endedRuns, statusesOf } from '../../support/train/trains.js';
import { createFleetLab } from '../../support/train/workers.js';

it('R-TRAIN-1: failure 1: does not start a run twice if the worker dies before reporting the start', async () => {
  const fleetLab = await createFleetLab();
  onTestFinished(() => fleetLab.close());
  const fault: PlannedFault = { activity: 'actForTrain', at: 'after', nth: 1 };
  await writeFile(join(fleetLab.directory, faultFiles.planFile), JSON.stringify([fault]));
  const worker = await fleetLab.worker(await fleetLab.build(), { ROLLGATE_FAULTS: fleetLab.directory });
  const cluster = fleetLab.cluster();
  const train = await fleetLab.start([cluster], {});
  expect(statusesOf(await train.result())).toEqual(['done']);
  expect([firedFaults(fleetLab.directory).length, worker.pids.length]).toEqual([1, 2]);
  expect(await endedRuns(fleetLab.client, cluster)).toHaveLength(1);
});

it('R-TRAIN-1, R-TRAIN-2: failure 10: waits for the next maintenance window if an outage outlasts the soak and the window', async () => {
  const temporal = await startDedicatedTemporal();
  const fleetLab = await createFleetLab();
  onTestFinished(async () => {
    await fleetLab.close();
    await temporal.stop();
  });
  const build = await fleetLab.build();
  const worker = await fleetLab.worker(build);
  const [first, ...others] = [
    fleetLab.cluster('1.1'),
    fleetLab.cluster('1.1'),
    fleetLab.cluster(),
    fleetLab.cluster('1.1'),
  ];
  const waves = (soakMs: number) => [{ clusters: [first.name], soak: `${soakMs}ms` }, { clusters: 'others' }];
  const train = await fleetLab.start([first, ...others], { waves: waves(3_600_000) });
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
  await fleetLab.worker(build);

  const waiting = await train.until((t) => t.progress.waits.some((wait) => wait.kind === 'window'));
  expect([waiting.progress.wave, statusesOf(waiting)]).toEqual([
    'wave-2',
    ['already', 'pending', 'pending', 'pending'],
  ]);
  await train.update({ ...soon, windows: window(closes + 3 * 3_600_000) });
  expect(statusesOf(await train.result())).toEqual(['already', 'already', 'done', 'already']);
  expect(actionsIn(await train.histories())).toEqual([first, ...others].map((c) => `start ${c.name}`));
  const runs = (await Promise.all(others.map((cluster) => endedRuns(fleetLab.client, cluster)))).flat();
  const times = runs.flatMap((run) => [Number(run.startTime), Number(run.closeTime)]);
  expect(times).toHaveLength(6);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
});
