import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { currentFailure, messageOf, migrationIn, nodeSpec, outcomeOf, awaitedApproval } from '../../../core/index.js';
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

/** Those that take long are hit in their middle, which shows on the first node of the destination or the second. */
const inTheMiddle: Readonly<Record<string, readonly [node: string, path: string]>> = {
  followSource: ['new-1', 'old/base'],
  promoteStandby: ['new-1', 'position'],
  upgradeStandby: ['new-1', 'new/pg_upgrade_output.d'],
  addReplicas: ['new-2', 'identity'],
};

/** Kill somebody in each step. Where the run asks for a person, it is given what it asks for. */
async function killInEachStep(context: Context, kill: () => Promise<void> | void): Promise<void> {
  const { destination } = context.sample;
  for (const activity of activities) {
    const [node, path] = inTheMiddle[activity] ?? [];
    const hasBegun = (): boolean =>
      context.calls().some((call) => call.activity === activity) &&
      (node === undefined ||
        existsSync(`${upgradeWorkDir(nodeSpec(destination, node))}/${path ?? ''}`) ||
        context.calls().some((call) => activities.indexOf(call.activity) > activities.indexOf(activity)));
    await until(`${activity} has begun`, () => Promise.resolve(hasBegun()), 600_000);
    await kill();
  }
}

/** One session on the source, which writes. @returns ends it, and gives its error if it has had one */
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

/** A start from a standby of 14 under load, disturbed until its cutover waits. @returns what a person was asked for */
async function disturbed(
  disturb: (context: Context) => Promise<void>,
  { sourceStays }: { sourceStays: boolean },
): Promise<readonly string[]> {
  let shoppers: Shoppers | undefined;
  const asked: string[] = [];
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
      const person = async (): Promise<string | undefined> => {
        for (;;) {
          const now = await context.until(
            'it waits for a person',
            (s) => !!awaitedApproval(s) || s.status.kind === 'blocked',
          );
          if (awaitedApproval(now)) return now.plan?.hash;
          const { step, code, remedy } = currentFailure(now) ?? {};
          asked.push(`${step ?? ''} ${code ?? ''}: ${remedy ?? ''}`);
          expect(asked.length, asked.join('\n')).toBeLessThan(10);
          await handle.retry({ by: 'the test' });
          await context.until(
            'it goes on',
            (s) => s.status.kind !== 'blocked' || currentFailure(s)?.at !== currentFailure(now)?.at,
          );
        }
      };
      const [planHash] = await Promise.all([person(), disturb(context)]);
      const error = await endSteady();
      if (sourceStays) expect(error).toBeUndefined();
      await handle.approve({ by: 'the test', planHash });
      await context.until('it has ended', (s) => s.status.kind === 'ended' || s.status.kind === 'blocked');
      expect(await shoppers.finish()).toEqual([]);
    },
  }).finally(() => shoppers?.leave());
  const attempts = migrationIn(state)?.phases.filter((p) => p.phase === 'exporting').length;
  console.log(JSON.stringify({ asked, attempts, writes: state.writes?.acknowledged }));
  expect([outcomeOf(state), state.writes?.lost, state.leftUndone]).toEqual(['completed', 0, []]);
  expect(migrationIn(state)?.validations.filter((v) => v.mismatches > 0)).toEqual([]);
  return asked;
}

const toRetry = expect.stringMatching(/retry|retries|try again/i) as string;

describe('R-MIG-8, R-SAGA-1: in each step of a start from a standby', { timeout: 1_800_000 }, () => {
  it('the worker is killed: the run goes on by itself, and clients of the source notice nothing', async () => {
    const disturb = (context: Context) =>
      killInEachStep(context, () => {
        context.worker.kill();
      });
    expect(await disturbed(disturb, { sourceStays: true })).toEqual([]);
  });

  it('the new leader loses its power: the run goes on or says what to do, and clients of the source notice nothing', async () => {
    const kill = async ({ sample }: Context): Promise<void> => {
      const { destination } = sample.pair;
      if ((await killCopy(nodeSpec(destination.cluster, 'new-1'))) > 0) return;
      // Once it is the node's own server, its service starts it again.
      const isLost = await loseNode(destination, 'new-1').then(
        () => true,
        () => false,
      );
      if (isLost) await startAgain(destination, 'new-1');
    };
    const asked = await disturbed((context) => killInEachStep(context, () => kill(context)), {
      sourceStays: true,
    });
    expect(asked).toEqual(asked.map(() => toRetry));
  });

  it('the old leader loses its power and comes back: the run goes on or says what to do', async () => {
    const kill = async ({ sample: { pair } }: Context): Promise<void> => {
      await loseNode(pair.source, 'pg-1');
      await startAgain(pair.source, 'pg-1');
    };
    const asked = await disturbed((context) => killInEachStep(context, () => kill(context)), {
      sourceStays: false,
    });
    expect(asked).toEqual(asked.map(() => toRetry));
  });
});
