import { type StopSafety, valueOf } from '../../../core/index.js';
import { counted, type StandbyRule } from '../server/standby-names.js';
import { type Answer, replicationOf, ruleOf } from './facts.js';

const windowName = 'sole-synchronous-replica-down';
const risk =
  'while it is open a commit is acknowledged by the primary alone; if the primary is lost then, such writes are lost';
const setting = 'synchronous_standby_names';

/** Would the commit of a synchronous write still have its quorum without this node? */
export function stopSafety(
  node: Answer,
  answers: readonly Answer[],
  primary: Answer | undefined,
): StopSafety {
  if (!primary?.facts) return { verdict: 'unknown', evidence: 'no single primary answers' };
  const { facts } = primary;
  if (facts.replication.some((r) => r.state === 'hidden')) {
    return { verdict: 'unknown', evidence: 'pg_stat_replication hides its states from this role' };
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
  if (!rule || rule.kind === 'unknown') return { verdict: 'unknown', evidence: rule?.reason ?? 'no rule' };
  if (!rule.value) return { verdict: 'pass', evidence: 'commits wait for no replica' };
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
    return { verdict: 'hold', evidence: `no replica that may lead streams from ${primary.spec.id}` };
  const short: { node: string; evidence: string }[] = [];
  for (const candidate of candidates) {
    const rule = candidate.facts && ruleOf(candidate.facts);
    if (!rule || rule.kind === 'unknown') {
      return { verdict: 'unknown', evidence: `the setting ${setting} of ${candidate.spec.id} is not known` };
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
      evidence: `any of ${candidates.map((c) => c.spec.id).join(', ')} can take over with its quorum`,
    };
  // The old primary goes on if the candidate dies meanwhile, and may then have nobody to confirm its commits.
  const own = primary.facts && valueOf(ruleOf(primary.facts));
  const alone = own && counted(own, streaming).length <= own.count ? [primary.spec.id] : [];
  return {
    verdict: 'hold',
    evidence: `with ${first.node} as primary: ${first.evidence}`,
    window: {
      ...{ name: windowName, risk },
      borrow: [...short.map((s) => s.node), ...alone].map((node) => ({ node, setting, value: '' })),
    },
  };
}

const evidenceOf = (rule: StandbyRule, left: readonly string[], without: string): string =>
  `a commit needs ${rule.count} of ${rule.names.join(', ')}; without ${without} there are ${left.length}${left.length > 0 ? ` (${left.join(', ')})` : ''}`;
