import { expect, it } from 'vitest';
import { simulate } from './train/simulate.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
const seeds = Number(process.env['ROLLGATE_SEEDS'] ?? 12);

/** The events that must occur within the given number of seeds, so that lost coverage is noticed. */
const requiredEvents = {
  12: [
    'halt',
    'write lost',
    'long write gap',
    'run blocked',
    'run paused',
    'run waiting-for-window',
    'wave is full',
    'run ended failed',
    'run ended cut-off',
    'person says proceed',
    'metric is bad',
    'metric is unknown',
    'workers die',
    'workers die with a decision',
    'Temporal is away',
    'task lies in the queue',
    'answer lost',
    'start: late',
    'start: busy',
    'start: open',
    'start: unknown',
    'message not delivered',
    'continue-as-new',
    'pause',
    'resume',
    'approve',
    'skip',
    'retry',
    'update',
    'update refused',
    'clock change',
    'train says pause',
    'train says resume',
    'train says reschedule',
    'train completed',
    'train incomplete',
  ],
  200: [
    'second train',
    'train terminated beside runs',
    'train aborted',
    'decision overtaken',
    'run ended rolled-back',
    'run deleted before it was seen',
    "a person's pause outlasts the train's",
    'start: ended',
    'plan: busy',
    'hold: unknown',
    'release: unknown',
    'reschedule: unknown',
    'message late',
    'message needs-person',
  ],
};

it(`R-TRAIN-1, R-TRAIN-2, R-TRAIN-3, failure 16: 300 clusters survive six weeks of faults, ${seeds} seeds from ${first}`, async () => {
  const found: string[] = [];
  const met: Record<string, number> = {};
  const days: number[] = [];
  for (let seed = first; seed < first + seeds; seed++) {
    const simulated = await simulate(seed);
    const { broken } = simulated;
    if (broken) found.push(`${broken.rule}: ${broken.text}`);
    for (const [what, count] of Object.entries(simulated.met))
      met[what] = what === 'most bytes' ? Math.max(met[what] ?? 0, count) : (met[what] ?? 0) + count;
    days.push(Math.round(simulated.days));
    if (broken) process.stderr.write(`${found.at(-1) ?? ''}\n`);
    if (days.length % 50 > 0 && days.length < seeds) continue;
    const median = days.toSorted((a, b) => a - b)[Math.floor(days.length / 2)] ?? 0;
    const cpu = Math.round(process.cpuUsage().user / 1e6);
    process.stderr.write(
      `${days.length} seeds in ${cpu} s of CPU, ${found.length} went wrong; a train took ${median} days (median), ${Math.max(...days)} at most\n` +
        `${JSON.stringify(met, Object.keys(met).sort())}\n`,
    );
  }
  expect(found).toEqual([]);
  const wanted = Object.entries(requiredEvents).flatMap(([least, all]) =>
    seeds >= Number(least) ? all : [],
  );
  expect(wanted.filter((what) => met[what] === undefined)).toEqual([]);
});
