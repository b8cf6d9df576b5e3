import { type StopSafety, valueOf } from '../../../core/index.js';
import { counted, type StandbyRule } from '../server/standby-names.js';
import { type Answer, replicationOf, ruleOf } from './facts.js';

const windowName = 'sole-synchronous-replica-down';
const risk =
  'while no synchronous standby is available, commits are acknowledged without replication and can be lost if the primary fails';
const setting = 'synchronous_standby_names';

/** Would the commit of a synchronous write still have its quorum without this node? */
export function stopSafety(
  node: Answer,
  answers: readonly Answer[],
  primary: Answer | undefined,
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
  const streaming = answers
    .filter((a) => a.spec.id !== primary.spec.id)
    .map((a) => a.spec.id)
    .filter((id) => replicationOf(facts, id)?.state === 'streaming');
  return node.spec.id === primary.spec.id
    ? primaryStop(primary, answers, streaming)
    : replicaStop(node, primary, streaming);
}

function replicaStop(node: Answer, primary: Answer, streaming: readonly string[]): StopSafety {
  const rule = primary.facts && ruleOf(primary.facts);
  if (!rule || rule.kind === 'unknown')
    return { verdict: 'unknown', evidence: rule?.reason ?? `could not read ${setting}` };
  if (!rule.value) return { verdict: 'pass', evidence: 'replication is asynchronous' };
  const left = counted(
    rule.value,
    streaming.filter((id) => id !== node.spec.id),
  );
  const evidence = evidenceOf(rule.value, left, node.spec.id);
  if (left.length >= rule.value.count) return { verdict: 'pass', evidence };
  return {
    verdict: 'hold',
    evidence,
    ...(streaming.includes(node.spec.id) && { acknowledgesWrites: true }),
    window: { name: windowName, risk, borrow: [{ node: primary.spec.id, setting, value: '' }] },
  };
}

/** The commits of any successor must find their quorum among the nodes that are left. */
function primaryStop(primary: Answer, answers: readonly Answer[], streaming: readonly string[]): StopSafety {
  const candidates = answers.filter((a) => streaming.includes(a.spec.id) && !a.aside);
  // A replica that stays with its upstream confirms nothing to a new primary, unless that is it.
  const staying = answers.filter((a) => a.aside?.follows !== undefined).map((a) => a.spec.id);
  const confirming = streaming.filter((id) => !staying.includes(id));
  if (candidates.length === 0)
    return { verdict: 'hold', evidence: `no promotion candidate is streaming from ${primary.spec.id}` };
  const short: { node: string; evidence: string }[] = [];
  for (const candidate of candidates) {
    const rule = candidate.facts && ruleOf(candidate.facts);
    if (!rule || rule.kind === 'unknown') {
      return { verdict: 'unknown', evidence: `could not read ${setting} on ${candidate.spec.id}` };
    }
    if (!rule.value) continue;
    const followers = answers.filter((a) => a.aside?.follows === candidate.spec.id && !a.aside.late);
    const left = counted(rule.value, [
      ...confirming.filter((id) => id !== candidate.spec.id),
      ...followers.map((a) => a.spec.id),
    ]);
    if (left.length < rule.value.count) {
      short.push({ node: candidate.spec.id, evidence: evidenceOf(rule.value, left, primary.spec.id) });
    }
  }
  const [first] = short;
  if (!first)
    return {
      verdict: 'pass',
      evidence: `every promotion candidate (${candidates.map((c) => c.spec.id).join(', ')}) would have the synchronous standbys that it requires`,
    };
  // The old primary goes on if the candidate dies meanwhile, and may then have nobody to confirm its commits.
  const own = primary.facts && valueOf(ruleOf(primary.facts));
  const alone = own && counted(own, streaming).length <= own.count ? [primary.spec.id] : [];
  return {
    verdict: 'hold',
    evidence: `with ${first.node} as primary, ${first.evidence}`,
    window: {
      name: windowName,
      risk,
      borrow: [...short.map((s) => s.node), ...alone].map((node) => ({ node, setting, value: '' })),
    },
  };
}

const evidenceOf = (rule: StandbyRule, left: readonly string[], without: string): string =>
  `commits require acknowledgment from ${rule.count} of (${rule.names.join(', ')}), and stopping ${without} leaves ${left.join(', ') || 'none'}`;
