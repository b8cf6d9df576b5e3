import type { StreamView } from '../ports/migration.js';
import { replicationName } from '../format.js';
import type { ClusterView, Observed } from '../view.js';
import { type Finding, notKnown, mergeObjections, pass, whyLagExceeds, whyUnmet } from './checks.js';
import type { Gate } from './gate.js';
import { solePrimary, whyGroupUnhealthy } from './primary.js';
import { isDelayedReplica } from './node-traits.js';

export function checkStreamCaughtUp(
  { direction, maxLag }: Extract<Gate, { gate: 'stream-caught-up' }>,
  status: Observed<StreamView> | undefined,
  unit: string,
): Finding {
  const stream = replicationName(direction);
  if (!status) return notKnown(`no status is available for ${stream}`);
  if (status.kind === 'unknown')
    return notKnown(`could not determine the status of ${stream}: ${status.reason}`);
  const { flowing, lag, error } = status.value;
  const objections = [
    whyUnmet(flowing, `whether ${stream} is running`, (isRunning) =>
      isRunning ? undefined : `${stream} is not running`,
    ),
    whyUnmet(lag, `the ${stream} lag`, (behind) =>
      behind <= maxLag ? undefined : `${stream} is ${behind} ${unit} behind`,
    ),
  ];
  const objection = mergeObjections(objections.flatMap((o) => o ?? []));
  if (!objection) return pass(`${stream} is running and at most ${maxLag} ${unit} behind`);
  return error === undefined ? objection : { ...objection, observed: `${objection.observed}; ${error}` };
}

/**
 * The sync state is ignored, because it depends on the cluster's own settings. Delayed replicas lag by design
 * and only have to be healthy.
 */
export function checkReplicasCaughtUp(view: ClusterView, maxLag: number): Finding {
  if (view.groups.every((g) => g.nodes.length === 0)) return notKnown('no status is available for any node');
  const objections = view.groups.flatMap((group): Finding | readonly Finding[] => {
    const unhealthy = whyGroupUnhealthy(group);
    if (unhealthy) return unhealthy;
    return group.nodes
      .filter((n) => n.id !== solePrimary(group) && !isDelayedReplica(n))
      .flatMap((n) => whyLagExceeds(n, maxLag, view.positionUnit) ?? []);
  });
  return (
    mergeObjections(objections) ??
    pass(
      `all nodes in ${view.cluster} are healthy and at most ${maxLag} ${view.positionUnit} behind the primary`,
    )
  );
}
