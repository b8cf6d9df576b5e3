import { chmod, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { outcomeOf, phaseOf } from '../../../core/run/status.js';
import { createRollgateClient, type RunHandle } from '../../../client/index.js';
import type { NodeId, RunState } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import type { JournalLine } from '../../../adapters/hosts/records/journal.js';
import { createSampleCluster, type SampleClusterOptions } from '../../../lab/postgres/cluster.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { statusOrNothing, superviseWorker } from '../../../lab/worker-process.js';
import { readJournal } from '../../../adapters/hosts/local/journal.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';

/** A run in progress. */
export interface ActiveRun {
  readonly handle: RunHandle;
  /**
   * Polls until the state satisfies `predicate`. Throws with the reason if the run is blocked or ends first.
   */
  until(description: string, predicate: (state: RunState) => boolean): Promise<RunState>;
}

/** A real cluster and a worker shared by consecutive runs, so that leftovers of one run affect the next. */
export interface Bench {
  readonly sample: SampleCluster;
  /** The directory for the artifacts of all runs. */
  readonly artifacts: string;
  /**
   * Runs an upgrade to its end. Failures block the run, so a rollback happens only if the test requests it.
   */
  run(upgrade: Record<string, unknown>, during?: (going: ActiveRun) => Promise<void>): Promise<RunState>;
  /** Returns the actions that a run performed on each node's host. */
  changes(runId: string): Promise<Readonly<Record<NodeId, readonly JournalLine['action'][]>>>;
  close(): Promise<void>;
}

const timeoutMs = 240_000;

export async function createBench(options: SampleClusterOptions = {}): Promise<Bench> {
  const work = await mkdtemp(join(tmpdir(), 'rollgate-bench-'));
  const cleanUp: (() => Promise<void>)[] = [() => rm(work, { recursive: true, force: true })];
  const close = async (): Promise<void> => {
    for (const step of cleanUp.splice(0).reverse()) await step();
  };
  try {
    await chmod(work, 0o755);
    const name = `b-${Math.random().toString(36).slice(2, 10)}`;
    const sample = await createSampleCluster({ name, directory: join(work, 'cluster'), ...options });
    cleanUp.push(() => sample.destroy());
    const artifacts = join(work, 'artifacts');
    const log = join(work, 'worker.log');
    const taskQueue = `bench-${name}`;
    let death: string | undefined;
    const worker = superviseWorker({
      log,
      onDeath: (how) => {
        death = how;
      },
      env: { ROLLGATE_TASK_QUEUE: taskQueue, ROLLGATE_ARTIFACTS: artifacts },
    });
    cleanUp.push(() => worker.stop());
    const { connection, namespace } = await connectTemporal();
    cleanUp.push(() => connection.close());
    const client = createRollgateClient({ connection, namespace, taskQueue });

    const until = async (
      handle: RunHandle,
      description: string,
      predicate: (state: RunState) => boolean,
    ): Promise<RunState> => {
      const deadline = Date.now() + timeoutMs;
      for (;;) {
        const state = await statusOrNothing(handle);
        if (state && predicate(state)) return state;
        if (death !== undefined) throw new Error(`the worker died (${death}): ${await tail(log)}`);
        const stuck = state?.status.kind === 'blocked' || state?.status.kind === 'ended';
        if (stuck || Date.now() > deadline) throw new Error(`never: ${description}; ${describeState(state)}`);
        await delay(250);
      }
    };

    return {
      sample,
      artifacts,
      close,
      async run(fields, during) {
        const upgrade = RollingUpgradeSpec.parse({
          name: 'u',
          cluster: name,
          to: '17.10',
          soak: '500ms',
          onFailure: 'wait',
          probe: { writers: 4, interval: '50ms' },
          ...fields,
        });
        const handle = await client.start({ cluster: sample.cluster, upgrade });
        await during?.({ handle, until: (description, predicate) => until(handle, description, predicate) });
        await until(handle, 'the run has ended', (s) => s.status.kind === 'ended');
        // The status shows the outcome before the report is written, so wait for the workflow's result.
        return handle.result();
      },
      async changes(runId) {
        const nodes = sample.cluster.nodes.map(async (node) => {
          const lines = await readJournal(layoutOf(node));
          return [node.id, lines.filter((l) => l.runId === runId).map((l) => l.action)] as const;
        });
        return Object.fromEntries(await Promise.all(nodes));
      },
    };
  } catch (error) {
    await close();
    throw error;
  }
}

const tail = async (file: string): Promise<string> => (await readFile(file, 'utf8')).slice(-2000);

function describeState(state: RunState | undefined): string {
  if (!state) return 'the run never answered';
  const { step, status } = state;
  return `outcome ${outcomeOf(state)}, phase ${phaseOf(state)}, step ${step ?? 'none'}, failure ${status.failure?.message ?? 'none'}`;
}
