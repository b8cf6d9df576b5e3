import type { ClusterSpec, EffectContext, NodeId } from '../../../../../core/index.js';
import { logFailure } from '../../../../util/log-failure.js';
import type { Sessions } from '../../server/sessions.js';
import { matchingStandbys, parseStandbyNames } from '../../server/standby-names.js';
import { repoint } from '../replica.js';

/* Shortens the write pause in a large cluster: most replicas are repointed after clients have resumed. */

/** Selects the synchronous standbys that a commit waits for, and one more in case one of them hangs. */
export function neededForCommits(replicas: readonly NodeId[], synchronousStandbyNames: string): NodeId[] {
  const rule = parseStandbyNames(synchronousStandbyNames);
  const synchronous = rule ? matchingStandbys(rule, replicas) : [];
  const count = rule?.count ?? 0;
  // The setting may use names other than the node IDs.
  if (synchronous.length < count) return [...replicas];
  return (rule ? synchronous : replicas).slice(0, count + 1);
}

/** A later attempt has no entry, and finds these replicas one at a time. */
const deferred = new WeakMap<EffectContext, { primary: NodeId; replicas: readonly NodeId[] }>();

export function deferRepointing(ctx: EffectContext, primary: NodeId, replicas: readonly NodeId[]): void {
  deferred.set(ctx, { primary, replicas });
}

/** Repoints the deferred replicas concurrently. A replica that fails gets its own `rejoin` step. */
export async function repointDeferred(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const entry = deferred.get(ctx);
  deferred.delete(ctx);
  if (entry?.primary !== primary || entry.replicas.length === 0) return;
  await sessions.withClient(cluster, primary, (client) =>
    Promise.all(
      entry.replicas.map((id) =>
        repoint(sessions, cluster, id, { id: primary, client }).catch(logFailure(ctx, `repoint ${id}`)),
      ),
    ),
  );
}
