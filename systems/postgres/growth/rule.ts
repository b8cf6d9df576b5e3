import { type EffectContext, RollgateError } from '../../../core/index.js';
import { counted, parseStandbyNames, type StandbyRule } from '../server/standby-names.js';
import { writeSettings, writtenSetting } from '../server/system-setting.js';
import type { Before } from './before.js';
import { type Member, type Members, streamingFrom } from '../clone/members.js';

const setting = 'synchronous_standby_names';

const textOf = (member: Member): string => member.settings[setting] ?? '';
export const ruleOf = (member: Member): StandbyRule | undefined => parseStandbyNames(textOf(member));

const format = (rule: StandbyRule | undefined): string =>
  rule
    ? `${rule.method} ${rule.count} (${rule.names.map((n) => (n === '*' ? n : `"${n.replaceAll('"', '""')}"`)).join(', ')})`
    : '';

const counts = (rule: StandbyRule | undefined, id: string): boolean =>
  rule !== undefined && counted(rule, [id]).length > 0;

const naming = (rule: StandbyRule, ids: readonly string[]): StandbyRule => ({
  ...rule,
  names: [...rule.names, ...ids.filter((id) => !counts(rule, id))],
});

export const canBeKept = (rule: StandbyRule | undefined, streaming: readonly string[]): boolean =>
  !rule || counted(rule, streaming).length >= rule.count;

export async function rulesOf({ primary, replicas }: Members): Promise<Before['rules']> {
  const each = [primary, ...replicas].map(async (member) => {
    const written = await member.on((client) => writtenSetting(client, setting));
    return [member.node, { value: textOf(member), written }] as const;
  });
  return Object.fromEntries(await Promise.all(each));
}

/** A commit that only another kind of replica has confirmed would be on none that can take over. */
const mayLead = ({ spec, settings }: Member): boolean =>
  spec.promote !== 'never' && settings['recovery_min_apply_delay'] === '0';

export const confirming = ({ primary, replicas }: Members): string[] =>
  replicas
    .filter((r) => mayLead(r) && streamingFrom(primary).includes(r.node.toLowerCase()))
    .map((r) => r.node);

const write = (member: Member, value: string | undefined, ctx: EffectContext): Promise<void> =>
  member.on((client) => writeSettings(client, member.node, { [setting]: value }, ctx));

/**
 * Let a replica that has caught up confirm commits, whichever node is the primary. That one comes last: what it has tells the next
 * attempt what is left to do.
 * @param members with that replica
 */
export async function admitToRule(
  members: Members,
  node: string,
  before: Before,
  ctx: EffectContext,
): Promise<void> {
  const { primary, replicas } = members;
  const joiner = replicas.find((r) => r.node === node);
  if (!joiner || !mayLead(joiner)) return;
  const able = confirming(members);
  const present = ruleOf(primary);
  if (!present && !before.becomesSynchronous) return;
  if (!present && able.length < 2) {
    const missing = replicas.filter((r) => mayLead(r) && !able.includes(r.node)).map((r) => r.node);
    if (able.length + missing.length < 2) return;
    throw new RollgateError(
      'GATE_HELD',
      `cannot enable synchronous replication until two replicas stream from ${primary.node} (not streaming: ${missing.join(', ')})`,
      `Nothing was changed. Restore replication on ${missing.join(', ')}, then retry.`,
    );
  }
  const isAdded = before.added.includes(node);
  const wantedOf = (member: Member): StandbyRule | undefined => {
    if (!present) return { method: 'ANY', count: 1, names: [primary.node, ...able] };
    const own = ruleOf(member);
    if (member === joiner && (isAdded || !own)) return naming(present, [primary.node, node]);
    if (!own || !(isAdded || before.becomesSynchronous)) return own;
    return naming(own, [node]);
  };
  for (const member of [...replicas, primary]) {
    const wanted = format(wantedOf(member));
    if (wanted !== format(ruleOf(member))) await write(member, wanted, ctx);
  }
}

/** The rule of a member once `node` is gone for good. The member's cluster has those that are left. */
export function ruleWithout(member: Member, node: string, before: Before): StandbyRule | undefined {
  const rule = ruleOf(member);
  const former = parseStandbyNames(before.rules[member.node]?.value ?? '');
  const names = rule?.names.filter((name) => name.toLowerCase() !== node.toLowerCase()) ?? [];
  if (!rule || names.length === rule.names.length) return rule;
  const isLast = !member.cluster.nodes.some((n) => before.added.includes(n.id));
  if (before.becomesSynchronous && (isLast || names.length < 3)) return former;
  return counts(former, node) || names.length === 0 ? rule : { ...rule, names };
}

/** Take back what {@link admitToRule} has written on one member. A rule that is as it was stands where it stood. */
export async function withdrawFromRule(
  member: Member,
  node: string,
  before: Before,
  ctx: EffectContext,
): Promise<void> {
  const wanted = format(ruleWithout(member, node, before));
  const former = before.rules[member.node];
  const isAsBefore = former !== undefined && wanted === format(parseStandbyNames(former.value));
  if (wanted !== format(ruleOf(member))) await write(member, isAsBefore ? former.written : wanted, ctx);
}
