import { type Aside, type ClusterSpec, declaredAside, valueOf } from '../../../core/index.js';
import { duration } from '../../../core/format.js';
import type { Answer } from './facts.js';
import { firstUpstream, upstreamOf } from './upstream.js';

/** The answers, in which replicas that are not like the others say so. */
export function markAsides(cluster: ClusterSpec, answers: readonly Answer[]): Answer[] {
  const primaries = answers.filter((a) => a.facts?.inRecovery === false);
  const [primary] = primaries;
  if (!primary || primaries.length > 1) return [...answers];
  return answers.map((answer) => {
    const aside = asideOf(cluster, answer, answers, primary) ?? declaredAside(cluster)[answer.spec.id];
    return aside && answer !== primary ? { ...answer, aside } : answer;
  });
}

/**
 * A server that applies with a delay receives nothing after a restart, its own or that of its upstream, until it has applied what
 * it had: seen with 17.10, and nothing but the end of the delay helps. Its upstream has the log that it needs then, and by its
 * slot keeps it; a new primary may not have it any more. So it stays with its upstream.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-RECOVERY-MIN-APPLY-DELAY
 */
function asideOf(
  cluster: ClusterSpec,
  { spec, facts }: Answer,
  answers: readonly Answer[],
  primary: Answer,
): Aside | undefined {
  if (!facts) return undefined;
  const told =
    valueOf(upstreamOf(cluster, spec, facts, answers)) ??
    firstUpstream(cluster, spec, facts.start?.conninfo ?? '');
  const upstream = answers.find((a) => a.spec.id === told && a.facts) ?? primary;
  const follows = upstream.spec.id;
  const reasons = [
    ...(facts.applyDelayMs > 0 ? [`replays WAL with a delay of ${duration(facts.applyDelayMs)}`] : []),
    ...(upstream === primary ? [] : [`is a cascading replica of ${follows}`]),
  ];
  if (reasons.length > 0) {
    const isLate = [facts, upstream.facts].some((f) => f?.inRecovery === true && f.applyDelayMs > 0);
    return { reason: reasons.join(' and '), follows, ...(isLate && { late: true }) };
  }
  return facts.start?.readOnly === true && primary.facts?.start?.readOnly === false
    ? { reason: 'is configured as read-only (default_transaction_read_only)' }
    : undefined;
}
