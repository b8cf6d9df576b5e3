import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createRollgateClient, type RollgateClient, type RunHandle } from '../../client/index.js';
import {
  type ClusterSpec,
  currentFailure,
  isOver,
  messageOf,
  outcomeOf,
  type Plan,
  type Refusal,
  RollgateError,
  type RunState,
} from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { connectTemporal } from '../../adapters/temporal/connection.js';
import { statusOrNothing, superviseWorker } from '../worker-process.js';
import type { Change, Pair } from './generate.js';
import type { Writer } from './writer.js';

/*
 * Runs one case of the pairwise test (`main.ts`). It builds the cluster, starts a writer, plans and runs an
 * upgrade, and reports unexpected blockers, lost writes, long write gaps and damage that rollgate did not
 * warn about.
 */

/** A cluster to which a pair of changes has been made. */
export interface ChangedCluster {
  /** The contents of the cluster file. */
  readonly cluster: ClusterSpec;
  readonly to: string;
  /** Starts a client that writes continuously. */
  write(): Writer | Promise<Writer>;
  /** Clients connect through a pooler, so any client error fails the test. */
  readonly isRouted?: boolean;
  /** Returns each change whose dependent client the upgrade broke, with a description. */
  checkDependents(): Promise<readonly (readonly [Change, string])[]>;
  /** Queries the servers directly and returns all deviations from the expected state. */
  verify(version: string): Promise<readonly string[]>;
  destroy(): Promise<void>;
}

/** A cluster type and the changes that can be applied to it. */
export interface Testbed {
  readonly changes: readonly Change[];
  make(changes: readonly Change[], where: { name: string; directory: string }): Promise<ChangedCluster>;
}

export interface Verdict {
  /** The plan's verdict or the run's outcome. */
  readonly outcome: string;
  /** The codes of all failed checks, including acknowledged risks. */
  readonly codes: readonly string[];
  readonly faults: readonly string[];
}

/**
 * This limit exceeds any switchover or election on a busy host, but catches outages that need an operator.
 */
const longestGapMs = 20_000;
const runTimeoutMs = 6 * 60_000;

export async function runPair(testbed: Testbed, pair: Pair, planOnly: boolean): Promise<Verdict> {
  const work = mkdtempSync(join(tmpdir(), 'rollgate-pair-'));
  chmodSync(work, 0o755);
  const cleanUp: (() => Promise<void>)[] = [];
  try {
    const name = `p-${Math.random().toString(36).slice(2, 10)}`;
    const changed = await testbed.make(pair.changes, { name, directory: join(work, 'cluster') });
    cleanUp.push(() => changed.destroy());
    const env = { ROLLGATE_TASK_QUEUE: name, ROLLGATE_ARTIFACTS: join(work, 'artifacts') };
    const log = join(work, 'worker.log');
    const worker = superviseWorker({ log, env });
    cleanUp.push(() => worker.stop());
    const { connection, namespace } = await connectTemporal();
    cleanUp.push(() => connection.close());
    const client = createRollgateClient({ connection, namespace, taskQueue: name });
    // As in production, clients are connected before the upgrade is planned.
    const writer = await changed.write();
    cleanUp.push(() =>
      writer.finish().then(
        () => undefined,
        () => undefined,
      ),
    );
    return await upgrade(changed, writer, pair, client, planOnly).catch((error: unknown) => {
      throw new Error(`${messageOf(error)}\n${readFileSync(log, 'utf8').slice(0, 1000)}`, { cause: error });
    });
  } catch (error) {
    // This also reports a cluster file that fails validation.
    return { outcome: 'error', codes: [], faults: [messageOf(error)] };
  } finally {
    for (const step of cleanUp.reverse()) await step();
    rmSync(work, { recursive: true, force: true });
  }
}

async function upgrade(
  changed: ChangedCluster,
  writer: Writer,
  pair: Pair,
  client: RollgateClient,
  planOnly: boolean,
): Promise<Verdict> {
  const { cluster, to } = changed;
  const specOf = (accept: readonly string[]): RollingUpgradeSpec =>
    RollingUpgradeSpec.parse({
      name: 'u',
      cluster: cluster.name,
      to,
      accept,
      soak: '1s',
      onFailure: 'rollback',
      switch: { approval: false },
      timeouts: { gate: '60s', start: '60s' },
    });
  const requestPlan = async (accept: readonly string[]): Promise<Plan> => {
    for (let tries = 0; ; tries++) {
      try {
        return await client.plan(cluster, specOf(accept));
      } catch (error) {
        // The worker has just been started.
        if (!(error instanceof RollgateError) || error.code !== 'NO_WORKER' || tries >= 60) throw error;
        await delay(500);
      }
    }
  };
  let plan = await requestPlan([]);
  const refused = [...plan.refusals];
  const faults = refused.flatMap((refusal) => unexpectedBlockers(refusal, pair.changes));
  const names = [...new Set(refused.map((r) => r.acceptAs))];
  const accept = names.filter((name) => name !== undefined);
  if (refused.length > 0 && pair.accepts && accept.length === names.length) {
    plan = await requestPlan(accept);
    refused.push(...plan.refusals);
  }
  const codes = [...new Set(refused.map((r) => r.code))];
  if (plan.kind !== 'possible' || planOnly) return { outcome: plan.kind, codes, faults };

  const startedAt = performance.now();
  const handle = await client.start({ cluster, upgrade: specOf(accept), expectPlan: plan.hash });
  const state = await waitForEnd(handle);
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  const report = await writer.finish();
  const outcome = state ? outcomeOf(state) : 'running';
  // A rollback is acceptable if a note in the plan warned about one of the changes.
  const wasWarned =
    outcome === 'rolled-back' &&
    plan.notes.some((note) => pair.changes.some((c) => c.expects !== 'possible' && c.expects.test(note)));
  if (outcome !== 'completed' && !wasWarned)
    faults.push(`the plan was possible, and the run ${describeEnd(state)}`);
  if (report.gapMs > longestGapMs) faults.push(`writes were blocked for ${report.gapMs} ms`);
  if (report.lost > 0) faults.push(`${report.lost} of ${report.acknowledged} acknowledged writes are lost`);
  if (changed.isRouted === true) {
    for (const [error, times] of Object.entries(report.errors))
      faults.push(`clients received this error ${times} times: ${error}`);
  }
  const [first] = plan.nodes;
  faults.push(...(await changed.verify(outcome === 'completed' ? to : (first?.from ?? to))));
  const warnings = JSON.stringify([refused, plan.notes, plan.windows, state?.timeline]);
  for (const [change, problem] of await changed.checkDependents()) {
    if (change.expects === 'possible' || !change.expects.test(warnings))
      faults.push(`broken without a warning: ${problem}`);
  }
  return { outcome: `${outcome} in ${seconds} s, writes waited ${report.gapMs} ms`, codes, faults };
}

const unexpectedBlockers = ({ code, node = '', message }: Refusal, changes: readonly Change[]): string[] => {
  const text = `${code} ${node}: ${message}`;
  return changes.some(({ expects }) => expects !== 'possible' && expects.test(text))
    ? []
    : [`unexpected blocker: ${text}`];
};

/** Waits for the run to end. Aborts the run if it is blocked or times out. */
async function waitForEnd(handle: RunHandle): Promise<RunState | undefined> {
  const deadline = performance.now() + runTimeoutMs;
  let state: RunState | undefined;
  while (performance.now() < deadline) {
    state = (await statusOrNothing(handle)) ?? state;
    if (state && isOver(state)) return handle.result();
    // A run that is blocked by NO_PRIMARY resumes automatically when a primary appears.
    if (state?.status.kind === 'blocked' && currentFailure(state)?.code !== 'NO_PRIMARY') break;
    await delay(250);
  }
  await handle.abort().catch(() => undefined);
  return state;
}

function describeEnd(state: RunState | undefined): string {
  if (!state) return 'reported no state';
  const { code = '', message = '' } = currentFailure(state) ?? {};
  const failure = state.timeline.find((e) => e.kind === 'failure')?.text ?? 'no failure';
  return `is ${state.status.kind === 'ended' ? state.status.outcome : state.status.kind} (${code} ${message}): ${failure}`;
}
