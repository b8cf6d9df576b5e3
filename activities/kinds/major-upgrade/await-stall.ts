import { type StreamView, valueOf } from '../../../core/index.js';
import { pollInActivity } from '../../effect.js';

/**
 * Polls the synchronous replication stream of a major upgrade until a commit on the publisher has waited
 * `forMs` for the subscriber, and returns the most likely reason.
 *
 * The server reports when a statement started, not when its commit began to wait. A long statement therefore
 * counts only from the poll before the one that finds it waiting. If the subscriber has no lag, the commit is
 * waiting for another standby and does not count. Neither does the time in which the publisher is unreachable.
 */
export async function awaitStall(
  observeStream: () => Promise<StreamView>,
  forMs: number,
  signal: AbortSignal,
): Promise<string> {
  let since = performance.now();
  let polledAt = since;
  const hasStalled = ({ commitWaitMs, lag }: StreamView): boolean => {
    const now = performance.now();
    if (valueOf(lag) === 0) since = now;
    else if (commitWaitMs === undefined) since += now - polledAt;
    else since = Math.max(since, now - commitWaitMs);
    polledAt = now;
    return now - since >= forMs;
  };
  const pollMs = Math.min(1000, forMs / 4);
  const { flowing, error } = await pollInActivity(observeStream, hasStalled, { pollMs }, { signal });
  return (
    error ??
    (valueOf(flowing) === true
      ? 'the subscriber cluster is not applying replicated changes'
      : 'the subscriber cluster is not connected')
  );
}
