import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createRollgateClient, type RollgateClient, type RunHandle } from '../../client/index.js';
import {
  type ClusterSpec,
  failedWith,
  isOver,
  messageOf,
  outcomeOf,
  type Plan,
  type Refusal,
  RollgateError,
  type RunState,
} from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';
import { connectTemporal } from '../../temporal/connection.js';
import { statusOrNothing, superviseWorker } from '../worker-process.js';
import type { Change, Pair } from './generate.js';
import type { Writer } from './writer.js';

/** A cluster to which a pair of changes has been made. */
export interface Changed {
  /** What its cluster file says. */
  readonly cluster: ClusterSpec;
  readonly to: string;
  /** A client that writes all the time. */
  write(): Writer | Promise<Writer>;
  /** Clients are promised that they see no error. */
  readonly isRouted?: boolean;
  /** Who depended on the cluster and is left behind: the change, and what has become of it. */
  left(): Promise<readonly (readonly [Change, string])[]>;
  /** The truth, asked of the servers themselves. @returns what is not as it was, or should be */
  look(version: string): Promise<readonly string[]>;
  destroy(): Promise<void>;
}

/** A kind of cluster, and what people do to it. */
export interface Ground {
  readonly changes: readonly Change[];
  make(changes: readonly Change[], where: { name: string; directory: string }): Promise<Changed>;
}

export interface Verdict {
  /** What the plan said, and how the run has ended. */
  readonly happened: string;
  /** Codes of the refusals, those that were accepted too. */
  readonly codes: readonly string[];
  readonly faults: readonly string[];
}

/** Longer than any switchover or election on a busy machine, and shorter than what a person would have to end. */
const longestGapMs = 20_000;
const patienceMs = 6 * 60_000;

export async function runPair(ground: Ground, pair: Pair, planOnly: boolean): Promise<Verdict> {
  const work = mkdtempSync(join(tmpdir(), 'rollgate-pair-'));
  chmodSync(work, 0o755);
  const cleanUp: (() => Promise<void>)[] = [];
  try {
    const name = `p-${Math.random().toString(36).slice(2, 10)}`;
    const changed = await ground.make(pair.changes, { name, directory: join(work, 'cluster') });
    cleanUp.push(() => changed.destroy());
    const env = { ROLLGATE_TASK_QUEUE: name, ROLLGATE_ARTIFACTS: join(work, 'artifacts') };
    const log = join(work, 'worker.log');
    const worker = superviseWorker({ log, env });
    cleanUp.push(() => worker.stop());
    const { connection, namespace } = await connectTemporal();
    cleanUp.push(() => connection.close());
    const client = createRollgateClient({ connection, namespace, taskQueue: name });
    // As ever, they are there before anybody thinks of an upgrade.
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
    // A cluster file that is refused is a refusal as well.
    return { happened: 'not made', codes: [], faults: [messageOf(error)] };
  } finally {
    for (const step of cleanUp.reverse()) await step();
    rmSync(work, { recursive: true, force: true });
  }
}

async function upgrade(
  changed: Changed,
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
  const planned = async (accept: readonly string[]): Promise<Plan> => {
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
  let plan = await planned([]);
  const refused = [...plan.refusals];
  const faults = refused.flatMap((refusal) => needless(refusal, pair.changes));
  const names = [...new Set(refused.map((r) => r.acceptAs))];
  const accept = names.filter((name) => name !== undefined);
  if (refused.length > 0 && pair.accepts && accept.length === names.length) {
    plan = await planned(accept);
    refused.push(...plan.refusals);
  }
  const codes = [...new Set(refused.map((r) => r.code))];
  if (plan.kind !== 'possible' || planOnly) return { happened: plan.kind, codes, faults };

  const began = performance.now();
  const handle = await client.start({ cluster, upgrade: specOf(accept), expectPlan: plan.hash });
  const state = await followed(handle);
  const seconds = Math.round((performance.now() - began) / 1000);
  const account = await writer.finish();
  const outcome = state ? outcomeOf(state) : 'running';
  // Somebody who reads on has been told.
  const isAsTold =
    outcome === 'rolled-back' &&
    plan.notes.some((note) => pair.changes.some((c) => c.expects !== 'possible' && c.expects.test(note)));
  if (outcome !== 'completed' && !isAsTold) faults.push(`the plan was possible, and the run ${endOf(state)}`);
  if (account.gapMs > longestGapMs) faults.push(`nobody could write for ${account.gapMs} ms`);
  if (account.lost > 0)
    faults.push(`${account.lost} of ${account.acknowledged} acknowledged writes are lost`);
  if (changed.isRouted === true) {
    for (const [error, times] of Object.entries(account.errors))
      faults.push(`clients are told ${times} times: ${error}`);
  }
  const [first] = plan.nodes;
  faults.push(...(await changed.look(outcome === 'completed' ? to : (first?.from ?? to))));
  const told = JSON.stringify([refused, plan.notes, plan.windows, state?.timeline]);
  for (const [change, what] of await changed.left()) {
    if (change.expects === 'possible' || !change.expects.test(told)) faults.push(`without a word: ${what}`);
  }
  return { happened: `${outcome} in ${seconds} s, writes waited ${account.gapMs} ms`, codes, faults };
}

const needless = ({ code, node = '', message }: Refusal, changes: readonly Change[]): string[] => {
  const says = `${code} ${node}: ${message}`;
  return changes.some(({ expects }) => expects !== 'possible' && expects.test(says))
    ? []
    : [`refused without need: ${says}`];
};

/** Until the run is over; one that does not end is told to. */
async function followed(handle: RunHandle): Promise<RunState | undefined> {
  const deadline = performance.now() + patienceMs;
  let state: RunState | undefined;
  while (performance.now() < deadline) {
    state = (await statusOrNothing(handle)) ?? state;
    if (state && isOver(state)) return handle.result();
    // Without a primary it goes on by itself as soon as there is one.
    if (state?.status.kind === 'blocked' && failedWith(state)?.code !== 'NO_PRIMARY') break;
    await delay(250);
  }
  await handle.abort().catch(() => undefined);
  return state;
}

function endOf(state: RunState | undefined): string {
  if (!state) return 'has told nothing';
  const { code = '', message = '' } = failedWith(state) ?? {};
  const told = state.timeline.find((e) => e.kind === 'failure')?.text ?? 'nothing went wrong';
  return `is ${state.status.kind === 'ended' ? state.status.outcome : state.status.kind} (${code} ${message}): ${told}`;
}
