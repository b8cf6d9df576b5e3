import { type StopSafety, valueOf } from '../../../../core/index.js';
import { matchingStandbys, type StandbyRule } from '../server/standby-names.js';
import { type NodeReport, replicationOf, standbyRuleOf } from './facts.js';

const riskName = 'sole-synchronous-replica-down';
const risk =
  'while no synchronous standby is available, commits are acknowledged without replication and can be lost if the primary fails';
const setting = 'synchronous_standby_names';

/**
 * Determines whether synchronous commits would still reach their quorum without this node. If not, the result
 * offers overrides that empty `synchronous_standby_names`.
 */
export function stopSafety(
  node: NodeReport,
  reports: readonly NodeReport[],
  primary: NodeReport | undefined,
): StopSafety {
  if (!primary?.facts)
    return { verdict: 'unknown', evidence: 'the cluster does not have exactly one reachable primary' };
  const { facts } = primary;
  if (facts.replication.some((r) => r.state === 'hidden')) {
    return {
      verdict: 'unknown',
      evidence: "rollgate's role lacks the privileges to read pg_stat_replication",
    };
  }
  const streaming = reports
    .filter((r) => r.spec.id !== primary.spec.id)
    .map((r) => r.spec.id)
    .filter((id) => replicationOf(facts, id)?.state === 'streaming');
  return node.spec.id === primary.spec.id
    ? checkPrimaryStop(primary, reports, streaming)
    : checkReplicaStop(node, primary, reports, streaming);
}

function checkReplicaStop(
  node: NodeReport,
  primary: NodeReport,
  reports: readonly NodeReport[],
  streaming: readonly string[],
): StopSafety {
  const rule = primary.facts && standbyRuleOf(primary.facts);
  if (!rule || rule.kind === 'unknown')
    return { verdict: 'unknown', evidence: rule?.reason ?? `could not read ${setting}` };
  if (!rule.value) return { verdict: 'pass', evidence: 'replication is asynchronous' };
  const remaining = matchingStandbys(
    rule.value,
    streaming.filter((id) => id !== node.spec.id),
  );
  const evidence = describeQuorum(rule.value, remaining, node.spec.id);
  const cutOff = remaining.filter((id) => reports.some((r) => r.spec.id === id && r.isCutOff));
  if (remaining.length - cutOff.length >= rule.value.count) return { verdict: 'pass', evidence };
  if (remaining.length >= rule.value.count)
    return {
      verdict: 'hold',
      evidence: `${evidence}, but no acknowledgment is arriving from ${cutOff.join(', ')}`,
    };
  return {
    verdict: 'hold',
    evidence,
    ...(streaming.includes(node.spec.id) && { acknowledgesWrites: true }),
    window: { name: riskName, risk, borrow: [{ node: primary.spec.id, setting, value: '' }] },
  };
}

/** Checks that every promotion candidate would reach its quorum among the remaining nodes. */
function checkPrimaryStop(
  primary: NodeReport,
  reports: readonly NodeReport[],
  streaming: readonly string[],
): StopSafety {
  const candidates = reports.filter((r) => streaming.includes(r.spec.id) && !r.aside);
  // A replica that keeps its upstream acknowledges commits only if that upstream becomes the primary.
  const staying = reports.filter((r) => r.aside?.follows !== undefined).map((r) => r.spec.id);
  const repointed = streaming.filter((id) => !staying.includes(id));
  if (candidates.length === 0)
    return { verdict: 'hold', evidence: `no promotion candidate is streaming from ${primary.spec.id}` };
  const shortfalls: { node: string; evidence: string }[] = [];
  for (const candidate of candidates) {
    const rule = candidate.facts && standbyRuleOf(candidate.facts);
    if (!rule || rule.kind === 'unknown') {
      return { verdict: 'unknown', evidence: `could not read ${setting} on ${candidate.spec.id}` };
    }
    if (!rule.value) continue;
    const followers = reports.filter((r) => r.aside?.follows === candidate.spec.id && !r.aside.late);
    const remaining = matchingStandbys(rule.value, [
      ...repointed.filter((id) => id !== candidate.spec.id),
      ...followers.map((r) => r.spec.id),
    ]);
    if (remaining.length < rule.value.count) {
      shortfalls.push({
        node: candidate.spec.id,
        evidence: describeQuorum(rule.value, remaining, primary.spec.id),
      });
    }
  }
  const [first] = shortfalls;
  if (!first)
    return {
      verdict: 'pass',
      evidence: `every promotion candidate (${candidates.map((c) => c.spec.id).join(', ')}) would have the synchronous standbys that it requires`,
    };
  // If the candidate fails, the old primary resumes and may then lack synchronous standbys too.
  const primaryRule = primary.facts && valueOf(standbyRuleOf(primary.facts));
  const atRisk =
    primaryRule && matchingStandbys(primaryRule, streaming).length <= primaryRule.count
      ? [primary.spec.id]
      : [];
  return {
    verdict: 'hold',
    evidence: `with ${first.node} as primary, ${first.evidence}`,
    window: {
      name: riskName,
      risk,
      borrow: [...shortfalls.map((s) => s.node), ...atRisk].map((node) => ({ node, setting, value: '' })),
    },
  };
}

const describeQuorum = (rule: StandbyRule, remaining: readonly string[], stopped: string): string =>
  `commits require acknowledgment from ${rule.count} of (${rule.names.join(', ')}), and stopping ${stopped} leaves ${remaining.join(', ') || 'none'}`;
