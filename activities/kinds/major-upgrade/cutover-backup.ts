import { Context } from '@temporalio/activity';
import {
  type BackupWorkerActivities,
  type EffectContext,
  messageOf,
  type MigrationFacet,
  type NodeId,
  RollgateError,
  senderOf,
  valueOf,
} from '../../../core/index.js';
import type { CutoverTakeover, RedirectResult } from '../../../core/kinds/major-upgrade/activities.js';
import { combinedCluster } from './cutover-clients.js';
import { resumeOnReceiver, unfenceSide } from './cutover.js';
import { type ActivityDependencies, effect, requireFacet, withToken } from '../../effect.js';
import { awaitTakeover, type ReadAttemptStatus } from '../../switchover/backup-worker.js';

/*
 * A backup worker monitors the cutover or failback of a major upgrade, and ends its write pause if the active
 * worker stops sending heartbeats. It lifts the sender's fence or, if the receiver already accepts writes,
 * resumes the clients there. Temporal's next attempt then repeats or confirms the cutover.
 *
 * The backup worker never enables writes on the receiver, so it cannot complete a cutover that the workflow has
 * recorded as failed. Its fencing token supersedes a worker that was only suspended, and the token of the next
 * attempt supersedes the backup worker.
 */

type Dependencies = Pick<ActivityDependencies, 'system' | 'router' | 'secrets'>;
type Input = Parameters<BackupWorkerActivities['standByCutover']>[0];

export const createCutoverBackupActivities = (
  deps: Dependencies,
  readStatus: ReadAttemptStatus,
): Pick<BackupWorkerActivities, 'standByCutover'> => ({
  standByCutover: (input) =>
    effect(input, deps.secrets, async (ctx) => {
      const result = await standByCutover(deps, input, readStatus, ctx);
      if (result)
        Context.current().log.warn('took over a cutover from an unresponsive worker', { ...result });
      return result;
    }),
});

/** Returns `undefined` if no takeover was necessary. */
export async function standByCutover(
  deps: Dependencies,
  input: Input,
  readStatus: ReadAttemptStatus,
  ctx: EffectContext,
): Promise<CutoverTakeover | undefined> {
  const facet = requireFacet(deps.system(input.pair.source), 'migration');
  const attempt = await awaitTakeover(readStatus, () => mayBlockWrites(deps, facet, input, ctx), ctx);
  if (!attempt) return undefined;
  const result = await withToken({ ...ctx, token: attempt.token }, (fencedCtx) =>
    resumeWrites(deps, facet, input, fencedCtx),
  ).catch((error: unknown) => ({ failure: deps.secrets.redact(messageOf(error)) }));
  return { ...result, ...attempt.workers };
}

/**
 * Returns whether the sender may be fenced or its clients paused. Table locks do not count, because the server
 * releases them when the write pause expires.
 */
async function mayBlockWrites(
  deps: Dependencies,
  facet: MigrationFacet,
  { pair, direction }: Input,
  ctx: EffectContext,
): Promise<boolean> {
  const sides = await facet.open(pair, ctx);
  if (valueOf(sides[senderOf(direction)]) !== true) return true;
  const combined = combinedCluster(deps, pair);
  if (!combined) return false;
  const paused = await Promise.all(
    [combined.routing].flat().map(async (routing) => {
      const cluster = { ...combined, routing };
      return deps.router(cluster).waiting?.(cluster, ctx);
    }),
  );
  // Some routers cannot report whether they have paused clients.
  return paused.some((clients) => clients?.length !== 0);
}

async function resumeWrites(
  deps: Dependencies,
  facet: MigrationFacet,
  input: Input,
  ctx: EffectContext,
): Promise<{ node: NodeId } & RedirectResult> {
  try {
    return await unfenceSide(deps, facet, input, ctx);
  } catch (error) {
    const isReceiverOpen = error instanceof RollgateError && error.code === 'PRIMARY_MOVED';
    const completed = isReceiverOpen && (await resumeOnReceiver(deps, facet, input, ctx));
    if (!completed) throw error;
    return { node: completed.result.node, ...(completed.clients && { clients: completed.clients }) };
  }
}
