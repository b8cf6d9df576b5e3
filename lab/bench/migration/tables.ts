import { loadavg } from 'node:os';
import { formatDurations, median } from '../figures.js';
import type { Fill } from './data.js';
import { measurePauses, type Pauses } from './pauses.js';
import { benchSettings } from './settings.js';
import { onBenchStage } from './stage.js';

const fewTables = 10;

/** Every other table is empty, because a sequence that was never used is slower to read. */
const createTables = (count: number): Fill => [
  `DO $$ BEGIN
     FOR i IN 1..${count} LOOP
       EXECUTE format('CREATE TABLE public.t%s (id bigserial PRIMARY KEY)', i);
       IF i % 2 = 0 THEN EXECUTE format('INSERT INTO public.t%s DEFAULT VALUES', i); END IF;
       IF i % 100 = 0 THEN COMMIT; END IF;
     END LOOP;
   END $$`,
];

/** Compares the write gaps of major upgrades with few and with many tables, each of which has a sequence. */
export const benchManyTables = (signal: AbortSignal): Promise<void> =>
  onBenchStage(signal, async (stage) => {
    const { tables, switches } = benchSettings({ ROLLGATE_BENCH_SWITCHES: '3', ...process.env });
    // Sample clusters have a quarter of PostgreSQL's default `shared_buffers`, and each sequence takes a page.
    const settings = {
      shared_buffers: '128MB',
      max_locks_per_transaction: String(64 + Math.ceil(tables / 10)),
    };
    const measure = async (name: string, count: number): Promise<Pauses> => {
      stage.say(`Creating ${count} tables`);
      const pauses = await stage.withPair(
        name,
        createTables(count),
        (pair) => measurePauses(stage, pair, { cuts: 0, switches }),
        { settings },
      );
      console.log(
        `${count} tables, ${pauses.acknowledged} writes acknowledged, 0 lost, load average ${loadavg()[0]?.toFixed(1)}`,
      );
      console.log(`  cutover write gap    ${formatDurations(pauses.cutovers)}`);
      console.log(`  rollback write gap   ${formatDurations(pauses.cutBacks)}`);
      // The probe's table is locked last, so writers of other tables can be blocked earlier.
      console.log(`  from the first lock  ${formatDurations(pauses.reportedGaps)}`);
      return pauses;
    };
    const [few, many] = [await measure('few', fewTables), await measure('many', tables)];
    const ratio = (gaps: 'cutovers' | 'cutBacks'): string =>
      (median(many[gaps]) / median(few[gaps])).toFixed(2);
    console.log(
      `${tables} to ${fewTables} tables: cutover ratio ${ratio('cutovers')}, rollback ratio ${ratio('cutBacks')}`,
    );
  });
