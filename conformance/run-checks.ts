import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { type ClusterView, type EffectContext, RollgateError } from '../core/index.js';
import { errorCode } from '../util/errors.js';
import { poll } from '../util/poll.js';
import { asBefore, notPutBack } from './as-before.js';
import { deadNode, deadPrimary, frozenNode } from './broken-nodes.js';
import { type Check, CheckFailure, fails, type Finding, notTried } from './check.js';
import { backup, copies } from './copies.js';
import { drain } from './drain.js';
import { level } from './level.js';
import { answersFit, oneCluster, sameProcess, steady } from './looks.js';
import { members } from './members.js';
import { storage } from './storage.js';
import { switchover } from './switchover.js';
import { createTrial, type Tested, type Trial, Unfit } from './trial.js';
import { ledger, writes } from './writes.js';

/** Those that break nothing come first: a node is broken only where all of them hold. */
const checks: readonly Check[] = [
  answersFit,
  steady,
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
export type Tried = Pick<Check, 'name' | 'claim'> &
  Finding & {
    /** Describes the last adapter call in this check that took more than half of its timeout. */
    readonly slow?: string;
  };

export interface RunChecks extends Tested {
  /** Enables the disruptive checks, which freeze and kill nodes and perform switchovers. */
  readonly breakNodes: boolean;
  /** Cancels the test. The test attempts to restore the cluster before it returns. */
  readonly signal: AbortSignal;
  /** Called with the result of each check. */
  readonly onTried: (tried: Tried) => void;
}

/** In the place of a Temporal server, with the process behind it: beside the data of a node this keeps runs, and other tests, away. */
const ours = 'rollgate adapter test';
const holderOf = (): string => `${ours} ${process.pid}@${hostname()}`;

/**
 * Try what a run would believe of a cluster, check by check.
 * @throws DATA_HELD when a run works on it; what `signal` was aborted with
 */
export async function runChecks(options: RunChecks): Promise<readonly Tried[]> {
  const { cluster, system, host, signal, breakNodes } = options;
  const runId = `adapter-test-${randomUUID().slice(0, 8)}`;
  const ctx: EffectContext = { signal, heartbeat: () => undefined, runId };
  const trial = createTrial(options, ctx);
  const tried: Tried[] = [];
  const tell = ({ name, claim }: Pick<Check, 'name' | 'claim'>, finding: Finding): void => {
    const one = { name, claim, ...finding };
    tried.push(one);
    options.onTried(one);
  };
  const putBack = async (): Promise<void> => {
    const failed = await trial.undoAll();
    if (failed.length > 0)
      tell(
        asBefore,
        fails(
          `the cluster was not restored to its state before the test: ${failed.join('; ')}`,
          'Perform the failed cleanup actions manually.',
        ),
      );
  };
  let before: ClusterView | undefined;
  const isBroken = await leftBroken(options, ctx);
  try {
    const holder = { cluster: cluster.name, temporal: holderOf(), runId, since: new Date().toISOString() };
    for (const node of cluster.nodes) await host(node).lock.acquire(holder, ctx);
    if (isBroken) for (const { id } of cluster.nodes) await trial.bringBack(id);
    if (breakNodes) {
      const ids = cluster.nodes.map((n) => n.id).join(', ');
      const breaking = checks.flatMap((c) => (c.breaks === undefined ? [] : [`  ${c.breaks}`]));
      options.announce(
        `This test disrupts and restores the nodes of cluster ${cluster.name} (${ids}) one at a time. Clients will be affected. Depending on what the adapter supports, the test:\n${breaking.join('\n')}`,
      );
    }
    for (const check of checks) {
      signal.throwIfAborted();
      const failed = tried.filter((t) => t.kind === 'fails' || t.kind === 'blocked');
      const first = failed.find(
        (t) => t.name === answersFit.name || (check.breaks !== undefined && isCalm(t)),
      );
      if (check.breaks !== undefined && !breakNodes)
        tell(check, notTried(`requires --break-nodes because this check ${check.breaks}`));
      else if (first) tell(check, blocked(`the "${first.name}" check must pass first`, ''));
      else {
        // Until here there were only looks.
        if (check === writes) before = (await trial.look()).view;
        tell(check, await findingOf(check, trial));
      }
      await putBack();
    }
  } finally {
    // Also when nobody waits any more.
    await putBack();
    for (const node of cluster.nodes)
      trial.undoLater(`release the data directory lock on ${node.id}`, (by) =>
        host(node).lock.release(runId, by),
      );
    if (before ?? isBroken) trial.undoLater('delete the test data', (by) => system.scratch.drop(cluster, by));
    await putBack();
    const left =
      before && (await leftBehind(options, before, { ...ctx, signal: new AbortController().signal }));
    if (left) tell(asBefore, left);
  }
  return tried;
}

/** What comes back by itself has the time of a look for it. */
async function leftBehind(
  { system, cluster, patience }: RunChecks,
  before: ClusterView,
  ctx: EffectContext,
): Promise<Finding | undefined> {
  const kept = await system.scratch.kept?.(cluster, ctx);
  const compare = async () => notPutBack(before, await system.observe(cluster, ctx), kept);
  return poll(compare, (found) => found?.kind !== 'fails', {
    timeoutMs: patience.look,
    pollMs: patience.poll,
  });
}

const blocked = (seen: string, remedy: string): Finding => ({ kind: 'blocked', seen, remedy });

const isCalm = ({ name }: Tried): boolean => checks.find((c) => c.name === name)?.breaks === undefined;

async function findingOf(check: Check, trial: Trial): Promise<Finding> {
  try {
    return await check.run(trial);
  } catch (error) {
    trial.ctx.signal.throwIfAborted();
    if (error instanceof Unfit) return blocked(error.message, error.remedy);
    if (error instanceof CheckFailure || error instanceof RollgateError)
      return fails(error.message, error.remedy);
    throw error;
  }
}

/**
 * Take over from a test like this one that was killed before it could put everything back.
 * @returns whether there was one. @throws DATA_HELD when a run or a living test works on the cluster, or when nodes may not be touched
 */
async function leftBroken(
  { cluster, host, announce, breakNodes }: RunChecks,
  ctx: EffectContext,
): Promise<boolean> {
  const found = await Promise.all(
    cluster.nodes.map(async (node) => ({ node, holder: await host(node).lock.holder(ctx) })),
  );
  const left = found.flatMap(({ node, holder }) => (holder ? [{ node, holder }] : []));
  const living = left.find(({ holder }) => !isDead(holder.temporal))?.holder;
  if (living) {
    const who = living.temporal.startsWith(ours) ? living.temporal : `run ${living.runId}`;
    throw new RollgateError(
      'DATA_HELD',
      `cluster ${living.cluster} has been locked by ${who} since ${living.since}`,
      'Wait for the other run or test to finish, then run this test again.',
    );
  }
  if (left.length === 0) return false;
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
  for (const { node, holder } of left) await host(node).lock.release(holder.runId, ctx);
  return true;
}

/** A test of this host whose process is gone. What is on another host may live. */
function isDead(holder: string): boolean {
  const [, pid, where] = new RegExp(`^${ours} (\\d+)@(.+)$`).exec(holder) ?? [];
  if (pid === undefined || where !== hostname()) return false;
  try {
    process.kill(Number(pid), 0);
    return false;
  } catch (error) {
    return errorCode(error) === 'ESRCH';
  }
}
