import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { type ClusterView, type EffectContext, requirePorts, RollgateError } from '../core/index.js';
import { errorCode } from '../util/errors.js';
import { poll } from '../util/poll.js';
import { restoredCheck, compareWithOriginal } from './original-state.js';
import { deadNode, deadPrimary, frozenNode } from './node-failures.js';
import { type Check, CheckFailure, fails, type Finding, skipped } from './check.js';
import { backup, copies } from './copies.js';
import { drain } from './drain.js';
import { level } from './feature-level.js';
import { requiredFields, oneCluster, sameProcess, stableObservations } from './observation.js';
import { members } from './members.js';
import { storage } from './storage.js';
import { switchover } from './switchover.js';
import { createHarness, type HarnessOptions, type Harness, PreconditionError } from './harness.js';
import { ledger, writes } from './writes.js';

/**
 * The checks in execution order. The disruptive checks come last, and run only if none of the
 * nondisruptive checks failed.
 */
const checks: readonly Check[] = [
  requiredFields,
  stableObservations,
  oneCluster,
  sameProcess,
  writes,
  ledger,
  copies,
  backup,
  frozenNode,
  deadNode,
  drain,
  switchover,
  deadPrimary,
  level,
  members,
  storage,
];

/** The result of one adapter conformance check. */
export type CheckResult = Pick<Check, 'name' | 'claim'> &
  Finding & {
    /** Describes the last adapter call in this check that took more than half of its timeout. */
    readonly slow?: string;
  };

export interface RunChecksOptions extends HarnessOptions {
  /** Enables the disruptive checks, which freeze and kill nodes and perform switchovers. */
  readonly breakNodes: boolean;
  /** Cancels the test. The test attempts to restore the cluster before it returns. */
  readonly signal: AbortSignal;
  /** Called with the result of each check. */
  readonly onTried: (result: CheckResult) => void;
}

/**
 * The test takes the same data directory locks as a run, which excludes runs and other tests. In the lock's
 * `temporal` field, it stores this prefix and `PID@HOST` instead of a Temporal address.
 */
const holderPrefix = 'rollgate adapter test';
const holderId = (): string => `${holderPrefix} ${process.pid}@${hostname()}`;

/**
 * Runs the conformance checks of `rollgate adapter test`. Locks all nodes, and runs each check followed by
 * its undo actions. Finally deletes the test data, releases the locks, and compares the cluster with its
 * original state.
 *
 * The checks validate an adapter, the code through which rollgate controls a service, against a live cluster.
 * A result is `blocked` if the cluster or an earlier failure kept the check from running.
 * @throws `DATA_HELD` if a run or another test has locked the cluster.
 * @throws The abort reason if `signal` is aborted.
 */
export async function runChecks(options: RunChecksOptions): Promise<readonly CheckResult[]> {
  const { cluster, system, host, signal, breakNodes } = options;
  // Nodes are frozen and killed by running a command on their hosts.
  const ports = (system.requiredPorts?.(cluster) ?? []).concat(breakNodes ? 'exec' : []);
  for (const node of cluster.nodes) requirePorts(host(node), ports);
  const runId = `adapter-test-${randomUUID().slice(0, 8)}`;
  const ctx: EffectContext = { signal, heartbeat: () => undefined, runId };
  const harness = createHarness(options, ctx);
  const results: CheckResult[] = [];
  const report = ({ name, claim }: Pick<Check, 'name' | 'claim'>, finding: Finding): void => {
    const result = { name, claim, ...finding };
    results.push(result);
    options.onTried(result);
  };
  const cleanUp = async (): Promise<void> => {
    const failed = await harness.undoAll();
    if (failed.length > 0)
      report(
        restoredCheck,
        fails(
          `the cluster was not restored to its state before the test: ${failed.join('; ')}`,
          'Perform the failed cleanup actions manually.',
        ),
      );
  };
  let before: ClusterView | undefined;
  const needsRecovery = await releaseStaleLocks(options, ctx);
  try {
    const holder = { cluster: cluster.name, temporal: holderId(), runId, since: new Date().toISOString() };
    // If only some locks are acquired, the `finally` block releases them.
    for (const node of cluster.nodes) await host(node).lock.acquire(holder, ctx);
    // The killed test may have left any node frozen or stopped. Restoring a healthy node is harmless.
    if (needsRecovery) for (const { id } of cluster.nodes) await harness.restoreNode(id);
    if (breakNodes) {
      const ids = cluster.nodes.map((n) => n.id).join(', ');
      const disruptions = checks.flatMap((c) => (c.breaks === undefined ? [] : [`  ${c.breaks}`]));
      options.announce(
        `This test disrupts and restores the nodes of cluster ${cluster.name} (${ids}) one at a time. Clients will be affected. Depending on what the adapter supports, the test:\n${disruptions.join('\n')}`,
      );
    }
    for (const check of checks) {
      signal.throwIfAborted();
      const failed = results.filter((t) => t.kind === 'fails' || t.kind === 'blocked');
      // A failure of `requiredFields` blocks all later checks. Any other nondisruptive failure blocks only
      // the disruptive checks (those with `breaks`).
      const prerequisite = failed.find(
        (t) => t.name === requiredFields.name || (check.breaks !== undefined && isNondisruptive(t)),
      );
      if (check.breaks !== undefined && !breakNodes)
        report(check, skipped(`requires --break-nodes because this check ${check.breaks}`));
      else if (prerequisite) report(check, blocked(`the "${prerequisite.name}" check must pass first`, ''));
      else {
        // Record the original state before the first check that modifies the cluster.
        if (check === writes) before = (await harness.observe()).view;
        report(check, await runCheck(check, harness));
      }
      await cleanUp();
    }
  } finally {
    // Clean up even if the test was canceled.
    await cleanUp();
    for (const node of cluster.nodes)
      harness.addUndo(`release the data directory lock on ${node.id}`, (undoCtx) =>
        host(node).lock.release(runId, undoCtx),
      );
    // Test data may exist if this test reached its first write, or if an earlier test was killed. Undo
    // actions run in reverse order, so the data is deleted before the locks are released.
    if (before ?? needsRecovery)
      harness.addUndo('delete the test data', (undoCtx) => system.scratch.drop(cluster, undoCtx));
    await cleanUp();
    const difference =
      before && (await verifyRestored(options, before, { ...ctx, signal: new AbortController().signal }));
    if (difference) report(restoredCheck, difference);
  }
  return results;
}

/** Compares the cluster with its original state, allowing the nodes a short time to recover. */
async function verifyRestored(
  { system, cluster, timeouts }: RunChecksOptions,
  before: ClusterView,
  ctx: EffectContext,
): Promise<Finding | undefined> {
  // `kept` describes the test data that the adapter is unable to delete.
  const leftovers = await system.scratch.kept?.(cluster, ctx);
  const compare = async () => compareWithOriginal(before, await system.observe(cluster, ctx), leftovers);
  return poll(compare, (finding) => finding?.kind !== 'fails', {
    timeoutMs: timeouts.requestMs,
    pollMs: timeouts.pollMs,
  });
}

const blocked = (seen: string, remedy: string): Finding => ({ kind: 'blocked', seen, remedy });

const isNondisruptive = ({ name }: CheckResult): boolean =>
  checks.find((c) => c.name === name)?.breaks === undefined;

async function runCheck(check: Check, harness: Harness): Promise<Finding> {
  try {
    return await check.run(harness);
  } catch (error) {
    harness.ctx.signal.throwIfAborted();
    if (error instanceof PreconditionError) return blocked(error.message, error.remedy);
    if (error instanceof CheckFailure || error instanceof RollgateError)
      return fails(error.message, error.remedy);
    throw error;
  }
}

/**
 * Releases the locks of an earlier test that was killed before it could clean up.
 * @returns Whether any such locks existed.
 * @throws `DATA_HELD` if the lock holder may still be active, or if recovery is needed and `breakNodes` is
 * false.
 */
async function releaseStaleLocks(
  { cluster, host, announce, breakNodes }: RunChecksOptions,
  ctx: EffectContext,
): Promise<boolean> {
  const entries = await Promise.all(
    cluster.nodes.map(async (node) => ({ node, holder: await host(node).lock.holder(ctx) })),
  );
  const locks = entries.flatMap(({ node, holder }) => (holder ? [{ node, holder }] : []));
  const active = locks.find(({ holder }) => !isDead(holder.temporal))?.holder;
  if (active) {
    const owner = active.temporal.startsWith(holderPrefix) ? active.temporal : `run ${active.runId}`;
    throw new RollgateError(
      'DATA_HELD',
      `cluster ${active.cluster} has been locked by ${owner} since ${active.since}`,
      'Wait for the other run or test to finish, then run this test again.',
    );
  }
  if (locks.length === 0) return false;
  if (!breakNodes) {
    throw new RollgateError(
      'DATA_HELD',
      'a previous adapter test was killed and may have left a node frozen or stopped, or left the cluster at a different feature level',
      'Run the test again with --break-nodes, which first resumes or restarts all nodes. Check the feature level manually.',
    );
  }
  announce(
    'A previous adapter test was killed before it restored the cluster. Resuming or restarting the nodes before this test begins.',
  );
  for (const { node, holder } of locks) await host(node).lock.release(holder.runId, ctx);
  return true;
}

/**
 * Returns whether the holder is a test on this host that has exited. A process on another host cannot be
 * checked.
 */
function isDead(holder: string): boolean {
  const [, pid, holderHost] = new RegExp(`^${holderPrefix} (\\d+)@(.+)$`).exec(holder) ?? [];
  if (pid === undefined || holderHost !== hostname()) return false;
  try {
    process.kill(Number(pid), 0);
    return false;
  } catch (error) {
    return errorCode(error) === 'ESRCH';
  }
}
