import { hostname } from 'node:os';
import { type EffectContext, RollgateError } from '../../core/index.js';
import { errorCode } from '../../adapters/util/errors.js';
import type { HarnessOptions } from './harness.js';

/**
 * `rollgate adapter test` takes the same data directory locks as a run, which excludes runs and other tests.
 * In the lock's `temporal` field, it stores this prefix and `PID@HOST` instead of a Temporal address.
 */
const holderPrefix = 'rollgate adapter test';
export const holderId = (): string => `${holderPrefix} ${process.pid}@${hostname()}`;

/**
 * Releases the locks of an earlier test that was killed before it could clean up.
 * @returns Whether any such locks existed.
 * @throws `DATA_HELD` if the lock holder may still be active, or if recovery is needed and `breakNodes` is
 * false.
 */
export async function releaseStaleLocks(
  { cluster, host, announce, breakNodes }: HarnessOptions & { readonly breakNodes: boolean },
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

/** A process on another host cannot be checked. */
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
