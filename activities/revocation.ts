import { isSuperseded } from '../core/errors.js';
import type { ClusterSpec, EffectContext, HostLookup, Pair } from '../core/index.js';
import { sleepUnlessAborted } from '../adapters/util/poll.js';

/*
 * After `rollgate recover` has revoked a run, the hosts reject its changes when they check the fencing token. Some
 * activities never present a token, or change a proxy first, so each one also asks the hosts before it starts.
 */

/** A run whose activities follow each other closely is checked only this often. */
const checkEveryMs = 5000;
/** Hosts that do not respond must not delay an activity that would restore a primary. */
const maxWaitMs = 2000;

const lastChecks = new Map<string, number>();

/** Returns after the first host has answered. A host that finds the run revoked calls `ctx.onRevoked`, even later. */
export async function checkRevocation(
  hostOf: HostLookup,
  { cluster, pair }: { readonly cluster?: ClusterSpec; readonly pair?: Pair },
  ctx: EffectContext,
): Promise<void> {
  for (const [runId, at] of lastChecks) if (Date.now() - at >= checkEveryMs) lastChecks.delete(runId);
  // A run records the identities when it locks the nodes. Until then, it cannot have been revoked.
  if (!ctx.identities || lastChecks.has(ctx.runId)) return;
  const nodes = [cluster, pair?.source, pair?.destination].flatMap((c) => c?.nodes ?? []);
  const locks = nodes.map((node) => hostOf(node).lock).filter((lock) => lock.revoke);
  if (locks.length === 0) return;
  // The oldest possible token supersedes no other activity.
  const answers = locks.map((lock) =>
    lock.claim({ ...ctx, token: 0, onSuperseded: undefined }).catch((error: unknown) => {
      if (!isSuperseded(error)) throw error;
    }),
  );
  const waiting = new AbortController();
  const limit = sleepUnlessAborted(maxWaitMs, AbortSignal.any([ctx.signal, waiting.signal]));
  // The activity reports unreachable hosts itself.
  await Promise.race([Promise.any(answers).catch(() => undefined), limit]);
  waiting.abort();
  ctx.signal.throwIfAborted();
  lastChecks.set(ctx.runId, Date.now());
}
