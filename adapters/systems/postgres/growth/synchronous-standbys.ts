import { type EffectContext, RollgateError } from '../../../../core/index.js';
import { matchingStandbys, parseStandbyNames, type StandbyRule } from '../server/standby-names.js';
import { writeSettings, queryAutoSetting } from '../server/system-setting.js';
import type { GrowthBaseline } from './baseline.js';
import { type Member, type Members, streamingFrom } from '../clone/members.js';

/*
 * Updates `synchronous_standby_names` on all members when a replica joins the cluster, and restores it in a
 * rollback.
 */

const setting = 'synchronous_standby_names';

const ruleText = (member: Member): string => member.settings[setting] ?? '';
export const ruleOf = (member: Member): StandbyRule | undefined => parseStandbyNames(ruleText(member));

export const formatRule = (rule: StandbyRule | undefined): string =>
  rule
    ? `${rule.method} ${rule.count} (${rule.names.map((n) => (n === '*' ? n : `"${n.replaceAll('"', '""')}"`)).join(', ')})`
    : '';

const isListed = (rule: StandbyRule | undefined, id: string): boolean =>
  rule !== undefined && matchingStandbys(rule, [id]).length > 0;

const withNames = (rule: StandbyRule, ids: readonly string[]): StandbyRule => ({
  ...rule,
  names: [...rule.names, ...ids.filter((id) => !isListed(rule, id))],
});

export const isRuleSatisfied = (rule: StandbyRule | undefined, streaming: readonly string[]): boolean =>
  !rule || matchingStandbys(rule, streaming).length >= rule.count;

export async function readStandbyRules({ primary, replicas }: Members): Promise<GrowthBaseline['rules']> {
  const entries = [primary, ...replicas].map(async (member) => {
    const written = await member.withClient((client) => queryAutoSetting(client, setting));
    return [member.node, { value: ruleText(member), written }] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

/**
 * Only promotable replicas may acknowledge commits. Otherwise, a commit could be missing from every promotion
 * candidate.
 */
const isPromotable = ({ spec, settings }: Member): boolean =>
  spec.promote !== 'never' && settings['recovery_min_apply_delay'] === '0';

export const eligibleStandbys = ({ primary, replicas }: Members): string[] =>
  replicas
    .filter((r) => isPromotable(r) && streamingFrom(primary).includes(r.node.toLowerCase()))
    .map((r) => r.node);

const write = (member: Member, value: string | undefined, ctx: EffectContext): Promise<void> =>
  member.withClient((client) => writeSettings(client, member.node, { [setting]: value }, ctx));

/**
 * Adds a caught-up replica to the rule of every member, so that it counts under any future primary. The
 * primary is updated last, because a retry derives the remaining work from its rule.
 * @param members The members, including the new replica.
 */
export async function admitToRule(
  members: Members,
  node: string,
  baseline: GrowthBaseline,
  ctx: EffectContext,
): Promise<void> {
  const { primary, replicas } = members;
  const joiner = replicas.find((r) => r.node === node);
  if (!joiner || !isPromotable(joiner)) return;
  const eligible = eligibleStandbys(members);
  const primaryRule = ruleOf(primary);
  if (!primaryRule && !baseline.becomesSynchronous) return;
  // A single synchronous standby would block commits whenever it is down. If the second replica does not
  // exist yet, its own admission creates the rule. If it exists but is not streaming, block the run.
  if (!primaryRule && eligible.length < 2) {
    const missing = replicas.filter((r) => isPromotable(r) && !eligible.includes(r.node)).map((r) => r.node);
    if (eligible.length + missing.length < 2) return;
    throw new RollgateError(
      'GATE_HELD',
      `cannot enable synchronous replication until two replicas stream from ${primary.node} (not streaming: ${missing.join(', ')})`,
      `Nothing was changed. Restore replication on ${missing.join(', ')}, then retry.`,
    );
  }
  const isAdded = baseline.added.includes(node);
  // The first matching case applies. The primary is listed because it becomes a standby after a switchover.
  //
  //   The primary has no rule.                           ANY 1 of the primary and the eligible replicas
  //   The member is the joiner, and new or has no rule.  the primary's rule, plus the primary and the joiner
  //   The member has no rule.                            unchanged
  //   The joiner is rebuilt under an operator's rule.    unchanged
  //   Otherwise.                                         the member's rule, plus the joiner
  const desiredRule = (member: Member): StandbyRule | undefined => {
    if (!primaryRule) return { method: 'ANY', count: 1, names: [primary.node, ...eligible] };
    const current = ruleOf(member);
    if (member === joiner && (isAdded || !current)) return withNames(primaryRule, [primary.node, node]);
    if (!current || !(isAdded || baseline.becomesSynchronous)) return current;
    return withNames(current, [node]);
  };
  for (const member of [...replicas, primary]) {
    const desired = formatRule(desiredRule(member));
    if (desired !== formatRule(ruleOf(member))) await write(member, desired, ctx);
  }
}

/**
 * Returns a member's rule after `node` is permanently removed, or `undefined` for asynchronous replication. A
 * cluster that this run made synchronous reverts if fewer than three names (a primary and two replicas)
 * remain. `member.cluster` must contain only the remaining nodes.
 */
export function ruleWithout(member: Member, node: string, baseline: GrowthBaseline): StandbyRule | undefined {
  const rule = ruleOf(member);
  const original = parseStandbyNames(baseline.rules[member.node]?.value ?? '');
  const names = rule?.names.filter((name) => name.toLowerCase() !== node.toLowerCase()) ?? [];
  if (!rule || names.length === rule.names.length) return rule;
  // The cluster also reverts when the last node that this run added is removed.
  const isLast = !member.cluster.nodes.some((n) => baseline.added.includes(n.id));
  if (baseline.becomesSynchronous && (isLast || names.length < 3)) return original;
  // Keep a name that the operator had listed before the run, and never leave an empty list.
  return isListed(original, node) || names.length === 0 ? rule : { ...rule, names };
}

/**
 * Reverts {@link admitToRule} on one member. If the result is the original rule, the original entry in
 * postgresql.auto.conf (or its absence) is restored.
 */
export async function withdrawFromRule(
  member: Member,
  node: string,
  baseline: GrowthBaseline,
  ctx: EffectContext,
): Promise<void> {
  const desired = formatRule(ruleWithout(member, node, baseline));
  const original = baseline.rules[member.node];
  const isOriginal = original !== undefined && desired === formatRule(parseStandbyNames(original.value));
  if (desired !== formatRule(ruleOf(member)))
    await write(member, isOriginal ? original.written : desired, ctx);
}
