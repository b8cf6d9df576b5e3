import { Context } from '@temporalio/activity';
import { Client, ServiceError } from '@temporalio/client';
import { expect, it, onTestFinished, vi } from 'vitest';
import { awaitedApproval, currentFailure, listed, outcomeOf, type RunState } from '../../../core/index.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { LargeDatabase } from '../../fakes/large-database.js';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createTemporalHarness, type TestRun } from '../../saga/workflows/harness.js';
import {
  approve,
  asMigration,
  blocked,
  expectAccepted,
  expectDiscarded,
  withApprovals,
} from '../../saga/workflows/migration-run.js';
import { payloadsIn } from '../../support/train/trains.js';

/*
 * Runs the major upgrade workflow and its activities on a Temporal server with the default limits, against a
 * simulated database. Run with `--silent=false` to see the measurements.
 *
 * Temporal rejects a payload above 2 MB, and terminates a workflow at 51,200 events or 50 MB. The tests allow half
 * of each. https://docs.temporal.io/self-hosted-guide/defaults
 */

const tables = Number(process.env['ROLLGATE_TABLES'] ?? 100_000);
const totalBytes = 10e12;
const weekMs = 7 * 86_400_000;

async function simulate() {
  const harness = await createTemporalHarness();
  onTestFinished(() => harness.close());
  const database = new LargeDatabase(tables, totalBytes);
  const model = new MigrationModel();
  model.extendFacet = database.extend;
  // A preflight check reports one finding for all affected tables, as `inspect-scale.long.test.ts` verifies.
  const findings = Array.from({ length: 20 }, (_, i) => `finding-${i}`);
  const message = listed([...database.tables.keys()]);
  model.obstacles = findings.map((acceptAs) => ({
    code: 'PG_LOOSE_IDENTITY',
    message,
    remedy: '',
    acceptAs,
  }));
  for (const cluster of Object.values(model.clusters)) {
    // Every activity input contains both cluster documents, which are about this large with SSH hosts and proxies.
    const small = cluster.cluster.bind(cluster);
    cluster.cluster = (name) => ({ ...small(name), settings: { padding: 'x'.repeat(2500) } });
    // The probe merges the seconds of a long run into at most 1,000 buckets.
    cluster.probeBuckets = Array.from({ length: 1000 }, (_, i) => ({
      at: new Date((i * weekMs) / 1000).toISOString(),
      acknowledged: 12_096,
      failed: 0,
      longestGapMs: 1234,
    }));
  }
  const sizes = { heartbeat: 0, query: 0 };
  const record = (kind: keyof typeof sizes, value: unknown): void => {
    sizes[kind] = Math.max(sizes[kind], Buffer.byteLength(JSON.stringify(value ?? null)));
  };
  // `heartbeat` is wrapped instead of spied on, because a spy would retain the arguments of a million calls.
  const { current } = Context;
  const measured = new WeakSet<Context>();
  const spy = vi.spyOn(Context, 'current').mockImplementation(() => {
    const context = current();
    if (measured.has(context)) return context;
    measured.add(context);
    const { heartbeat } = context;
    return Object.assign(context, {
      heartbeat(details: unknown) {
        record('heartbeat', details);
        heartbeat(details);
      },
    });
  });
  onTestFinished(() => spy.mockRestore());
  return {
    database,
    model,
    async start(migration: Record<string, unknown>): Promise<TestRun> {
      const run = await harness.migrate(model, { accept: findings, ...migration });
      const until: TestRun['until'] = (what, holds) =>
        run
          .until(what, (state) => (record('query', state), holds(state)))
          .catch((error: unknown) => {
            // On a busy host, a query or a workflow task can time out.
            if (!(error instanceof ServiceError)) throw error;
            return until(what, holds);
          });
      return { ...run, until };
    },
    describe: ({ handle }: TestRun) => harness.client.workflow.getHandle(handle.workflowId).describe(),
    async expectWithinLimits({ handle }: TestRun, state: RunState): Promise<void> {
      const figures = {
        ...(await measureHistories(handle.workflowId)),
        heartbeatBytes: sizes.heartbeat,
        queryBytes: sizes.query,
        stateBytes: Buffer.byteLength(JSON.stringify(state)),
      };
      console.log(JSON.stringify(figures));
      const { payloadBytes, heartbeatBytes, queryBytes, stateBytes } = figures;
      for (const bytes of [payloadBytes, heartbeatBytes, queryBytes, stateBytes])
        expect(bytes).toSatisfy((n: number) => n > 0 && n < 1e6);
      expect(figures.events).toBeLessThan(25_600);
      expect(figures.historyBytes).toBeLessThan(25e6);
    },
  };
}

/** Returns the maximums over all executions. Their payloads include the plan, the report and each continue-as-new. */
async function measureHistories(workflowId: string) {
  // Unlike the harness, rollgate's own connection accepts history pages above 4 MB.
  const { connection } = await connectTemporal();
  onTestFinished(() => connection.close());
  const client = new Client({ connection });
  const figures = { executions: 0, events: 0, historyBytes: 0, payloadBytes: 0 };
  let runId: string | undefined;
  do {
    const handle = client.workflow.getHandle(workflowId, runId);
    const { historyLength, historySize = Infinity } = await handle.describe();
    const events = (await handle.fetchHistory()).events ?? [];
    figures.executions++;
    figures.events = Math.max(figures.events, historyLength);
    figures.historyBytes = Math.max(figures.historyBytes, historySize);
    for (const { length } of payloadsIn(events))
      figures.payloadBytes = Math.max(figures.payloadBytes, length);
    runId = events[0]?.workflowExecutionStartedEventAttributes?.continuedExecutionRunId ?? '';
  } while (runId !== '');
  return figures;
}

it('R-MIG-1: a major upgrade of 10 TB in 100,000 tables stays within the limits of Temporal', async () => {
  const { database, model, start, describe, expectWithinLimits } = await simulate();
  let continueCopy = (): void => undefined;
  database.beforeCopy = new Promise((resolve) => (continueCopy = resolve));
  onTestFinished(() => continueCopy());
  const run = await start(withApprovals);

  // Heartbeats add no events and no timer is pending, so the history does not depend on the duration of the copy.
  const heartbeatTimes = async (): Promise<number[]> =>
    ((await describe(run)).raw.pendingActivities ?? [])
      .filter((activity) => activity.activityType?.name === 'copyRanges')
      .map((activity) => Number(activity.lastHeartbeatTime?.seconds ?? 0));
  await expect.poll(async () => (await heartbeatTimes()).filter(Boolean)).toHaveLength(3);
  const { historyLength } = await describe(run);
  const since = Math.max(...(await heartbeatTimes()));
  await expect.poll(async () => Math.min(...(await heartbeatTimes()))).toBeGreaterThan(since + 5);
  expect((await describe(run)).historyLength).toBe(historyLength);
  const history = await run.handle.fetchHistory();
  expect(history.events?.filter((event) => event.timerStartedEventAttributes)).toEqual([]);
  continueCopy();

  await approve(run, 'cutover');
  await run.until('finalization waits', (s) => awaitedApproval(s)?.step === 'accept');
  await approve(run, 'accept');
  const state = await run.result();
  expectAccepted(model, state);
  const { copy, validations } = asMigration(state).migration;
  expect(copy?.totalBytes).toBeGreaterThan(totalBytes);
  expect(validations.map((v) => v.tables)).toEqual([tables + 3, tables + 3, tables + 3]);
  // The copy, and each validation on both clusters, cover every page without overlap.
  expect(database.read.size).toBe(7);
  for (const read of database.read.values())
    expect([...database.tables.values()].filter(({ table, pages }) => read.get(table) !== pages)).toEqual([]);
  await expectWithinLimits(run, state);
});

it('R-MIG-3: mismatches in all 100,000 tables stay within the limits of Temporal through a retry', async () => {
  const { database, model, start, expectWithinLimits } = await simulate();
  database.mismatchedColumns = 20;
  const run = await start({
    validation: { mismatches: 1000, values: true },
  });
  for (let attempt = 1; attempt <= 2; attempt++) {
    await run.until('validated', (s) => asMigration(s).migration.validations.length === attempt);
    const state = await blocked(run);
    expect(currentFailure(state)?.code).toBe('COPIES_DIFFER');
    const validation = asMigration(state).migration.validations.at(-1);
    expect(validation?.mismatches).toBeGreaterThanOrEqual(tables);
    expect(validation?.differing.filter((t) => t.mismatches.length > 0)).toHaveLength(20);
    await run.update(attempt < 2 ? 'retry' : 'rollback');
  }
  const state = await run.result();
  expect(outcomeOf(state)).toBe('rolled-back');
  expectDiscarded(model, state);
  expect(asMigration(state).migration.validations.map((v) => v.differing.length)).toEqual([0, 20]);
  await expectWithinLimits(run, state);
});

it('R-MIG-3: three attempts to validate 100,000 truncated tables fit in one history', async () => {
  const { database, start, expectWithinLimits } = await simulate();
  database.isTruncated = (cut) => cut.startsWith('before-cutover');
  const run = await start({});
  const state = await blocked(run);
  expect(currentFailure(state)?.code).toBe('CUT_REFUSED');
  expect(database.read.size).toBe(9);
  await run.update('rollback');
  await expectWithinLimits(run, await run.result());
});
