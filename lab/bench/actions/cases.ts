import { awaitedApproval, currentFailure, type Phase, phaseOf, type RunState } from '../../../core/index.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { freezeNode, loseNode, until } from '../../postgres/sample-cluster.js';
import { runMigrationScenario } from '../../scenario/migration.js';
import { runOn, runScenario, type Scenario, type ScenarioContext } from '../../scenario/run.js';
import { requireCompleted } from '../stage.js';

/** Takes and prints the measurements of one case. */
export interface Meter {
  /** The environment of the case's worker. */
  readonly env: Record<string, string>;
  /** Counts the actions of the next minutes. */
  rate(): Promise<void>;
  /** Waits without counting, while other cases proceed. */
  skip(ms: number): Promise<void>;
  /** Counts all actions so far. */
  total(what: string): Promise<void>;
  latency(what: string, act: () => Promise<unknown>): Promise<void>;
}

type Case = (meter: Meter) => Promise<unknown>;
type Context = Pick<ScenarioContext, 'handle' | 'until'>;

/** The write rate does not affect the number of actions. */
const probe = { writers: 1, interval: '500ms' };
const approvals = { before: ['replace/pg-2'] };

const inHours = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toISOString();
const freezes = [{ from: inHours(-48).slice(0, 10), to: inHours(240).slice(0, 10) }];
const windows = [{ from: inHours(6).slice(11, 16), to: inHours(9).slice(11, 16), timezone: 'UTC' }];

const reach = (run: Context, phase: Phase): Promise<RunState> =>
  run.until(phase, (s) => phaseOf(s) === phase);

async function approve(run: Context): Promise<void> {
  const { plan } = await reach(run, 'waiting-for-approval');
  await run.handle.approve({ planHash: plan?.hash });
}

/** Measures a wait, and then the time from a request until the status shows that the wait has ended. */
async function measure(
  meter: Meter,
  run: Context,
  phase: Phase,
  request: 'approve' | 'resume' | 'abort',
): Promise<void> {
  await reach(run, phase);
  await meter.rate();
  const { plan } = await reach(run, phase);
  await meter.latency(request, async () => {
    await run.handle[request]({ planHash: plan?.hash });
    await run.until('the wait has ended', (s) => phaseOf(s) !== phase);
  });
}

const upgrading =
  (upgrade: Scenario['upgrade'], during: (meter: Meter, run: ScenarioContext) => Promise<void>): Case =>
  (meter) =>
    runScenario({
      env: meter.env,
      upgrade: { probe, onFailure: 'wait', ...upgrade },
      during: (run) => during(meter, run),
    });

const migrating =
  (migration: object): Case =>
  (meter) =>
    runMigrationScenario({
      env: meter.env,
      migration: { probe, ...migration },
      during: (run) => measure(meter, run, 'waiting-for-approval', 'approve'),
    });

/** The cases by namespace. The server replaces hyphens in the labels of its metrics. */
export const cases: Readonly<Record<string, Case>> = {
  no_primary: upgrading({ approvals }, async (meter, run) => {
    await run.until('an approval is requested', (s) => awaitedApproval(s) !== undefined);
    await loseNode(run.sample, 'pg-1');
    await approve(run);
    await run.until('the primary is missed', (s) => currentFailure(s)?.code === 'NO_PRIMARY');
    // The first five minutes of an outage do not count as a long wait.
    await meter.skip(5 * 60_000);
    await measure(meter, run, 'blocked', 'abort');
  }),
  train_and_run: (meter) =>
    runOn(
      {
        make: createSampleCluster,
        async start(client, cluster) {
          const fields = {
            name: 't',
            to: '17.10',
            waves: [{ clusters: 'others' }],
            upgrade: { probe, approvals },
          };
          const train = await client.startTrain({
            train: ReleaseTrainSpec.parse(fields),
            clusters: [cluster],
          });
          await until(
            'the run waits',
            async () => (await train.status()).progress.clusters[cluster.name]?.waits !== undefined,
          );
          return client.get(cluster.name);
        },
      },
      {
        env: meter.env,
        async during(run) {
          await measure(meter, run, 'waiting-for-approval', 'abort');
          await (await run.client.getTrain('t')).abort();
        },
      },
    ),
  window: upgrading({ windows }, (meter, run) => measure(meter, run, 'waiting-for-window', 'abort')),
  finalization: migrating({ observe: { for: '1s', acceptance: true } }),
  cutover: migrating({ cutover: { approval: true, maxWritePause: '10s' } }),
  freeze: upgrading({ freezes }, (meter, run) => measure(meter, run, 'waiting-for-window', 'abort')),
  approval: upgrading({ approvals }, async (meter, run) => {
    await measure(meter, run, 'waiting-for-approval', 'approve');
    await run.handle.abort();
  }),
  pause: upgrading({ approvals }, async (meter, run) => {
    await reach(run, 'waiting-for-approval');
    await run.handle.pause();
    await approve(run);
    await measure(meter, run, 'paused', 'resume');
    await run.handle.abort();
  }),
  blocked: upgrading({ approvals }, async (meter, run) => {
    await reach(run, 'waiting-for-approval');
    await run.handle.reject();
    await reach(run, 'blocked');
    const thaws = await Promise.all(['pg-2', 'pg-3'].map((id) => freezeNode(run.sample, id)));
    try {
      await meter.latency('stall report', () =>
        run.until('a stall', (s) => (s.stall ?? s.probeStall) !== undefined),
      );
    } finally {
      for (const thaw of thaws) thaw();
    }
    await measure(meter, run, 'blocked', 'abort');
  }),
  rejoin: (meter) =>
    runOn(
      {
        make: createSampleCluster,
        start: (client, cluster) => client.drain({ cluster, node: 'pg-2' }),
      },
      { env: meter.env, during: (run) => measure(meter, run, 'waiting-for-caller', 'abort') },
    ),
  typical: upgrading({ soak: undefined, probe: undefined }, async (meter, run) => {
    const state = requireCompleted({ state: await run.handle.result() });
    await meter.total(`in ${Math.round((Date.now() - Date.parse(state.run.startedAt)) / 1000)} s`);
  }),
};
