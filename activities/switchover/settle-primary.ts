import type { EffectContext, ReconcileResult, ReconcileInput } from '../../core/index.js';
import { createClientControl } from '../clients.js';
import type { ActivityDependencies } from '../effect.js';
import { type Journal, timestamped } from './journal.js';
import { runSwitchover } from './loop.js';
import { limitAttempts } from '../safety/single-attempt.js';

/**
 * Reconciles a group so that it has one primary from which the other nodes replicate. With `input.move`, it first
 * switches over, by fencing or by leadership transfer. A retry continues from the observed state of the nodes.
 *
 * @param backupJournal Passed by a backup worker, which only completes a switchover that is already in progress.
 */
export async function settlePrimary(
  deps: Pick<ActivityDependencies, 'system' | 'router'>,
  input: ReconcileInput,
  context: EffectContext,
  attemptMs: number,
  backupJournal?: Journal,
): Promise<ReconcileResult> {
  const journal = backupJournal ?? { did: [] };
  // Clients read the events from the latest heartbeat, so heartbeats sent by hosts and proxies must include them too.
  const ctx: EffectContext = {
    ...context,
    heartbeat: (details) => context.heartbeat(Object.assign({}, details, { changes: journal.did })),
  };
  const { cluster, group, move, pollMs } = input;
  const system = deps.system(cluster);
  const { switchover } = system;
  const clients = createClientControl(deps.router(cluster), cluster, ctx);
  if (switchover?.kind === 'fence') {
    const attempt = {
      ...input,
      runId: ctx.runId,
      timeoutMs: attemptMs,
      earlierAttemptsMs: ctx.spentMs ?? 0,
      isBackupWorker: backupJournal !== undefined,
      canPauseClients: clients.canPause,
    };
    try {
      return await runSwitchover({ switchover, clients, input, ctx, journal }, attempt);
    } finally {
      // If the clients are still paused, let the pause expire so that the proxy resumes them.
      clients.stopRenewing();
    }
  }
  const attach = async () => timestamped(await system.attach?.(cluster, group, input.leave ?? [], ctx));
  if (!switchover || !move) return { did: await attach() };
  const options = { ...move, group, pollMs, beforeRepeat: await limitAttempts(system, input, ctx) };
  const { node, epoch, at, warning } = await switchover.transfer(cluster, move.from, options, ctx);
  await clients.sendTo(node);
  const caveat = warning ? `, although the transfer reported an error: ${warning}` : '';
  const text = `Transferred leadership to ${node} (epoch ${epoch})${caveat}`;
  const transferred = { node, at, text, isSentence: true } as const;
  return { primary: node, epoch, promotedAt: at, did: [transferred, ...(await attach())] };
}
