import { Context } from '@temporalio/activity';
import {
  type EffectContext,
  messageOf,
  type ReconcileResult,
  type ReconcileInput,
  type BackupWorkerActivities,
  type TakeoverResult,
} from '../../core/index.js';
import { logFailure } from '../../adapters/util/log-failure.js';
import { poll } from '../../adapters/util/poll.js';
import { type ActivityDependencies, effect, sleep, withToken } from '../effect.js';
import { settlePrimary } from './settle-primary.js';
import { type Journal, reportOf } from './journal.js';

/* Temporal needs about two seconds to reassign an activity, which is too long while writes are blocked. */

/**
 * The first attempt of the switchover, as Temporal reports it. Times are in milliseconds on Temporal's clock.
 */
interface RunningAttempt {
  readonly workers: Pick<TakeoverResult, 'silent' | 'by'>;
  /** The latest heartbeat of that attempt, or of a backup worker with higher priority. */
  readonly heardAt: number;
  /**
   * A fencing token above those of that attempt and of higher-priority backups, and below that of the next
   * attempt.
   */
  readonly token: number;
}

/**
 * `queued` means that no worker is running the attempt. `over` means that it has finished, is being canceled,
 * was superseded by a retry, or runs on this same worker.
 */
export type AttemptStatus = RunningAttempt | 'queued' | 'over';
export type ReadAttemptStatus = () => Promise<AttemptStatus>;

type Dependencies = Pick<ActivityDependencies, 'system' | 'router' | 'secrets'>;

/**
 * Workers send a heartbeat every 500 ms. After these periods without one, the backup checks the nodes and
 * then takes over.
 */
const checkAfterMs = 600;
const takeOverAfterMs = 750;
/** The polling interval once a heartbeat is overdue. */
const pollMs = 100;

export const createBackupWorkerActivities = (
  deps: Dependencies,
  readStatus: ReadAttemptStatus,
): Pick<BackupWorkerActivities, 'connectBackupWorker' | 'standBy'> => ({
  connectBackupWorker: (input) => effect(input, deps.secrets, (ctx) => openConnections(deps, input, ctx)),
  standBy: (input) =>
    effect(input, deps.secrets, async (ctx) => {
      const { info, log } = Context.current();
      const result = await standBy(deps, input, readStatus, ctx, info.startToCloseTimeoutMs);
      if (result) log.warn('took over a switchover from an unresponsive worker', { ...result });
      return result;
    }),
});

/**
 * Takes over if the other worker becomes unresponsive after it has paused clients or fenced the primary.
 * Returns `undefined` if that was not necessary.
 *
 * A takeover is safe even if the other worker is alive, because the newer fencing token supersedes it like
 * any retry. Temporal's next attempt in turn supersedes the backup, observes the nodes, and provides the
 * result that the run uses.
 */
export async function standBy(
  deps: Dependencies,
  input: ReconcileInput,
  readStatus: ReadAttemptStatus,
  ctx: EffectContext,
  attemptMs: number,
): Promise<TakeoverResult | undefined> {
  const startedAt = performance.now();
  const attempt = await awaitTakeover(readStatus, () => isPastFence(deps, input, ctx), ctx);
  if (!attempt) return undefined;
  const takeoverCtx = { ...ctx, spentMs: performance.now() - startedAt, token: attempt.token };
  const result = await takeOver(deps, input, readStatus, takeoverCtx, attemptMs);
  return { ...result, ...attempt.workers };
}

export async function awaitTakeover(
  readStatus: ReadAttemptStatus,
  isUrgent: () => Promise<boolean>,
  ctx: EffectContext,
): Promise<RunningAttempt | undefined> {
  await sleep(checkAfterMs, ctx.signal);
  for (;;) {
    if (!(await awaitSilence(checkAfterMs, readStatus, ctx))) return undefined;
    if (await isUrgent()) return awaitSilence(takeOverAfterMs, readStatus, ctx);
    await sleep(pollMs, ctx.signal);
  }
}

async function awaitSilence(
  ms: number,
  readStatus: ReadAttemptStatus,
  ctx: EffectContext,
): Promise<RunningAttempt | undefined> {
  for (;;) {
    const attempt = await readStatus();
    if (attempt === 'over') return undefined;
    const silence = attempt === 'queued' ? 0 : Date.now() - (ctx.clockAheadMs ?? 0) - attempt.heardAt;
    if (attempt !== 'queued' && silence >= ms) return attempt;
    await sleep(ms - silence, ctx.signal);
  }
}

/** Observes the nodes and proxies, which leaves their SSH sessions open. Logins would otherwise delay a takeover. */
export async function openConnections(
  deps: Dependencies,
  input: ReconcileInput,
  ctx: EffectContext,
): Promise<void> {
  const { cluster } = input;
  const router = deps.router(cluster);
  const onFailure = logFailure(ctx, 'open a connection for a takeover of the switchover');
  await Promise.all([
    isPastFence(deps, input, ctx).catch(onFailure),
    router.waiting?.(cluster, ctx).catch(onFailure),
    ...cluster.nodes.slice(0, 1).map((node) => router.state(cluster, node, ctx).catch(onFailure)),
  ]);
}

/**
 * Returns whether clients may be waiting, before which a takeover is not urgent. The check uses no fencing token.
 */
async function isPastFence(
  deps: Dependencies,
  { cluster, group, move }: ReconcileInput,
  ctx: EffectContext,
): Promise<boolean> {
  const { switchover } = deps.system(cluster);
  if (switchover?.kind !== 'fence') return false;
  const nodes = await switchover.look(cluster, group, { quick: true, known: [] }, ctx);
  const canPauseClients = deps.router(cluster).hold !== undefined;
  return nodes.some(({ node, kind, guard }) => {
    if (node !== move?.from) return kind === 'primary';
    // The old primary's guard is written just before clients are paused.
    return kind === 'closed' || (kind === 'primary' && guard !== undefined && canPauseClients);
  });
}

async function takeOver(
  deps: Dependencies,
  input: ReconcileInput,
  readStatus: ReadAttemptStatus,
  ctx: EffectContext & { readonly token: number },
  attemptMs: number,
): Promise<ReconcileResult> {
  const journal: Journal = { did: [] };
  const controller = new AbortController();
  const signal = AbortSignal.any([ctx.signal, controller.signal]);
  // Stop when the next attempt starts, or when Temporal cannot report whether it has.
  let queryError: string | undefined;
  const end = (): void => controller.abort();
  const watching = poll(readStatus, (attempt) => attempt === 'over', { pollMs }, { signal })
    .catch((error: unknown) => {
      if (!signal.aborted)
        queryError = `could not query Temporal for the status of the switchover: ${messageOf(error)}`;
    })
    .then(end);
  try {
    await withToken({ ...ctx, signal }, (fencedCtx) =>
      settlePrimary(deps, input, fencedCtx, attemptMs, journal),
    );
    return reportOf(journal);
  } catch (error) {
    // Report the completed changes even after a failure.
    const reason = signal.aborted ? queryError : messageOf(error);
    return { ...reportOf(journal), ...(reason !== undefined && { waiting: deps.secrets.redact(reason) }) };
  } finally {
    end();
    await watching;
  }
}
