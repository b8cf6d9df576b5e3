import {
  type SpecialReplica,
  type ClusterSpec,
  declaredSpecialReplicas,
  valueOf,
} from '../../../../core/index.js';
import { duration } from '../../../../core/format.js';
import type { NodeReport } from './facts.js';
import { firstUpstream, upstreamOf } from './upstream.js';

/**
 * Sets `aside` on the replicas that must not be promoted: delayed, cascading and read-only replicas, and
 * those that the cluster file excludes. Nothing is marked unless there is exactly one primary.
 */
export function markNonPromotable(cluster: ClusterSpec, reports: readonly NodeReport[]): NodeReport[] {
  const primaries = reports.filter((r) => r.facts?.inRecovery === false);
  const [primary] = primaries;
  if (!primary || primaries.length > 1) return [...reports];
  return reports.map((report) => {
    const aside =
      whyNotPromotable(cluster, report, reports, primary) ?? declaredSpecialReplicas(cluster)[report.spec.id];
    return aside && report !== primary ? { ...report, aside } : report;
  });
}

/**
 * Returns why a replica must not be promoted and which upstream it keeps, or `undefined` for an ordinary
 * replica.
 *
 * After a delayed replica or its upstream restarts, the replica receives no WAL until it has replayed what it
 * already has (observed with 17.10, with no workaround). It therefore keeps its upstream, whose slot retains
 * WAL that a new primary may have removed.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-RECOVERY-MIN-APPLY-DELAY
 */
function whyNotPromotable(
  cluster: ClusterSpec,
  { spec, facts }: NodeReport,
  reports: readonly NodeReport[],
  primary: NodeReport,
): SpecialReplica | undefined {
  if (!facts) return undefined;
  const upstreamId =
    valueOf(upstreamOf(cluster, spec, facts, reports)) ??
    firstUpstream(cluster, spec, facts.start?.conninfo ?? '');
  const upstream = reports.find((r) => r.spec.id === upstreamId && r.facts) ?? primary;
  const follows = upstream.spec.id;
  const reasons = [
    ...(facts.applyDelayMs > 0 ? [`replays WAL with a delay of ${duration(facts.applyDelayMs)}`] : []),
    ...(upstream === primary ? [] : [`is a cascading replica of ${follows}`]),
  ];
  if (reasons.length > 0) {
    // A replica also lags (`late`) if its upstream is a delayed replica.
    const isDelayed = [facts, upstream.facts].some((f) => f?.inRecovery === true && f.applyDelayMs > 0);
    return { reason: reasons.join(' and '), follows, ...(isDelayed && { late: true }) };
  }
  return facts.start?.readOnly === true && primary.facts?.start?.readOnly === false
    ? { reason: 'is configured as read-only (default_transaction_read_only)' }
    : undefined;
}
