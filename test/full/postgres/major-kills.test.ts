import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { currentFailure, messageOf, nodeSpec, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { killCopy, upgradeWorkDir } from '../../../lab/postgres/empty-destination.js';
import { loseNode, type SampleCluster, startAgain, until } from '../../../lab/postgres/sample-cluster.js';
import { startShoppers, type Shoppers } from '../../../lab/postgres/shoppers.js';
import { type MigrationSample, runMigrationScenario } from '../../../lab/scenario/migration.js';
import type { ScenarioContext } from '../../../lab/scenario/run.js';

type Context = ScenarioContext<MigrationSample>;

const activities = [
  'followSource',
  'promoteStandby',
  'upgradeStandby',
  'startDestination',
  'checkIndexes',
  'startStream',
  'gatherStatistics',
  'makeCut',
  'hashRanges',
  'addReplicas',
];

/**
 * For each long activity, the target node and the path whose existence shows that the activity is under way.
 */
const progressMarkers: Readonly<Record<string, readonly [node: string, path: string]>> = {
  followSource: ['new-1', 'old/base'],
  promoteStandby: ['new-1', 'position'],
  upgradeStandby: ['new-1', 'new/pg_upgrade_output.d'],
  addReplicas: ['new-2', 'identity'],
};

/** Calls `kill` once during each activity. */
async function killInEachStep(context: Context, kill: () => Promise<void> | void): Promise<void> {
  const { destination } = context.sample;
  for (const activity of activities) {
    const [node, path] = progressMarkers[activity] ?? [];
    const hasBegun = (): boolean =>
      context.calls().some((call) => call.activity === activity) &&
      (node === undefined ||
        existsSync(`${upgradeWorkDir(nodeSpec(destination, node))}/${path ?? ''}`) ||
        context.calls().some((call) => activities.indexOf(call.activity) > activities.indexOf(activity)));
    await until(`${activity} has begun`, () => Promise.resolve(hasBegun()), 600_000);
    await kill();
  }
}

/**
 * Writes to the source continuously in one session.
 * @returns a function that ends the session and returns its error, if any
 */
async function steadyClient(source: SampleCluster): Promise<() => Promise<string | undefined>> {
  const client = new Client({ ...source.connection('pg-1'), user: 'shop_app', password: 'app' });
  client.on('error', () => undefined);
  await client.connect();
  const over = new AbortController();
  const writing = (async () => {
    while (!over.signal.aborted) {
      await client.query('UPDATE shop.orders SET amount = amount + 1 WHERE id = 1');
      await delay(50);
    }
  })().then(() => undefined, messageOf);
  return () => {
    over.abort();
    return writing.finally(() => client.end());
  };
}

/**
 * Upgrades from a PostgreSQL 14 standby under load while `disturb` injects faults before the cutover. Retries
 * whenever the run is blocked.
 * @returns the failures that needed an operator
 */
async function runWithFaults(
  disturb: (context: Context) => Promise<void>,
  { sourceStays }: { sourceStays: boolean },
): Promise<readonly string[]> {
  let shoppers: Shoppers | undefined;
  const failures: string[] = [];
  const { state } = await runMigrationScenario({
    rows: 50_000,
    sample: { version: '14.23', from: 'standby', destinationNodes: 2 },
    migration: { cutover: { approval: true, maxWritePause: '10s' }, timeouts: { gate: '40s' } },
    during: async (context) => {
      const { handle, sample } = context;
      const { source, destination } = sample.pair;
      const nodes = [source, destination].flatMap((side) =>
        side.cluster.nodes.map(({ id }) => side.connection(id)),
      );
      shoppers = startShoppers(nodes, { count: 2, pauseMs: 50 });
      const endSteady = await steadyClient(source);
      const actAsOperator = async (): Promise<string | undefined> => {
        for (;;) {
          const now = await context.until(
            'it waits for a person',
            (s) => !!awaitedApproval(s) || s.status.kind === 'blocked',
          );
          if (awaitedApproval(now)) return now.plan?.hash;
          const { step, code, remedy } = currentFailure(now) ?? {};
          failures.push(`${step ?? ''} ${code ?? ''}: ${remedy ?? ''}`);
          expect(failures.length, failures.join('\n')).toBeLessThan(10);
          await handle.retry({ by: 'the test' });
          await context.until(
            'it goes on',
            (s) => s.status.kind !== 'blocked' || currentFailure(s)?.at !== currentFailure(now)?.at,
          );
        }
      };
      const [planHash] = await Promise.all([actAsOperator(), disturb(context)]);
      const error = await endSteady();
      if (sourceStays) expect(error).toBeUndefined();
      await handle.approve({ by: 'the test', planHash });
      await context.until('it has ended', (s) => s.status.kind === 'ended' || s.status.kind === 'blocked');
      expect(await shoppers.finish()).toEqual([]);
    },
  }).finally(() => shoppers?.leave());
  const attempts = migrationIn(state)?.phases.filter((p) => p.phase === 'exporting').length;
  console.log(JSON.stringify({ asked: failures, attempts, writes: state.writes?.acknowledged }));
  expect([outcomeOf(state), state.writes?.lost, state.leftUndone]).toEqual(['completed', 0, []]);
  expect(migrationIn(state)?.validations.filter((v) => v.mismatches > 0)).toEqual([]);
  return failures;
}

const toRetry = expect.stringMatching(/retry|retries|try again/i) as string;

describe(
  'R-MIG-8, R-SAGA-1: a fault in each step of an upgrade from a standby',
  { timeout: 1_800_000 },
  () => {
    it('resumes automatically after the worker is killed, without affecting clients of the source', async () => {
      const disturb = (context: Context) =>
        killInEachStep(context, () => {
          context.worker.kill();
        });
      expect(await runWithFaults(disturb, { sourceStays: true })).toEqual([]);
    });

    it('resumes or gives a remedy after the target primary loses power, without affecting clients of the source', async () => {
      const kill = async ({ sample }: Context): Promise<void> => {
        const { destination } = sample.pair;
        if ((await killCopy(nodeSpec(destination.cluster, 'new-1'))) > 0) return;
        // Once the copy has become the node's regular server, the service manager would restart it.
        const isLost = await loseNode(destination, 'new-1').then(
          () => true,
          () => false,
        );
        if (isLost) await startAgain(destination, 'new-1');
      };
      const failures = await runWithFaults((context) => killInEachStep(context, () => kill(context)), {
        sourceStays: true,
      });
      expect(failures).toEqual(failures.map(() => toRetry));
    });

    it('resumes or gives a remedy after the source primary loses power and restarts', async () => {
      const kill = async ({ sample: { pair } }: Context): Promise<void> => {
        await loseNode(pair.source, 'pg-1');
        await startAgain(pair.source, 'pg-1');
      };
      const failures = await runWithFaults((context) => killInEachStep(context, () => kill(context)), {
        sourceStays: false,
      });
      expect(failures).toEqual(failures.map(() => toRetry));
    });
  },
);
