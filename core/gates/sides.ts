import type { StreamView } from '../ports/migration.js';
import { replicationName } from '../format.js';
import type { ClusterView, Observed } from '../view.js';
import { type Finding, notKnown, objecting, pass, whyLagExceeds, whyUnmet } from './facts.js';
import type { Gate } from './gate.js';
import { solePrimary, whyGroupUnhealthy } from './primary.js';

/** Gates of a storage migration: the stream between its sides, and the servers of the side that takes the writes. */

export function checkStreamCaughtUp(
  { direction, maxLag }: Extract<Gate, { gate: 'stream-caught-up' }>,
  seen: Observed<StreamView> | undefined,
  unit: string,
): Finding {
  const stream = replicationName(direction);
  if (!seen) return notKnown(`no status is available for ${stream}`);
  if (seen.kind === 'unknown') return notKnown(`could not determine the status of ${stream}: ${seen.reason}`);
  const { flowing, lag, error } = seen.value;
  const objections = [
    whyUnmet(flowing, `whether ${stream} is running`, (isRunning) =>
      isRunning ? undefined : `${stream} is not running`,
    ),
    whyUnmet(lag, `the ${stream} lag`, (behind) =>
      behind <= maxLag ? undefined : `${stream} is ${behind} ${unit} behind`,
    ),
  ];
  const objection = objecting(objections.flatMap((o) => o ?? []));
  if (!objection) return pass(`${stream} is running and at most ${maxLag} ${unit} behind`);
  return error === undefined ? objection : { ...objection, observed: `${objection.observed}; ${error}` };
}

/** Lag alone is asked for: whether a replica counts as in sync is a matter of the cluster's own settings. */
export function checkReplicasCaughtUp(view: ClusterView, maxLag: number): Finding {
  if (view.groups.every((g) => g.nodes.length === 0)) return notKnown('no status is available for any node');
  const objections = view.groups.flatMap((group): Finding | readonly Finding[] => {
    const unhealthy = whyGroupUnhealthy(group);
    if (unhealthy) return unhealthy;
    return group.nodes
      .filter((n) => n.id !== solePrimary(group) && !n.aside?.late)
      .flatMap((n) => whyLagExceeds(n, maxLag, view.positionUnit) ?? []);
  });
  return (
    objecting(objections) ??
    pass(
      `all nodes in ${view.cluster} are healthy and at most ${maxLag} ${view.positionUnit} behind the primary`,
    )
  );
}
