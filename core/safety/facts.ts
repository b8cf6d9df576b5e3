import { listed } from '../format.js';
import type { Fact, FactKind, FactName, NodeFacts, SafetyFacet, Treatment } from '../ports/safety.js';
import type { NodeId } from '../view.js';

export type Reported = NodeFacts & { readonly id: NodeId };

export type Advice = Pick<SafetyFacet, 'howToChange' | 'differenceCode'>;

const kindOfFact = (name: FactName): FactKind => name.slice(0, name.indexOf('/')) as FactKind;

export function namesOf(nodes: readonly NodeFacts[], ...treatments: readonly Treatment[]): FactName[] {
  const all = nodes.flatMap(({ facts }) => Object.entries(facts) as [FactName, Fact][]);
  return [
    ...new Set(all.flatMap(([name, fact]) => (treatments.includes(fact.treatment) ? name : []))),
  ].sort();
}

export const isRead = (name: FactName, ...nodes: readonly NodeFacts[]): boolean =>
  !nodes.some(({ unread }) => unread?.some(({ kinds }) => kinds?.includes(kindOfFact(name))));

/** Whether two nodes use different values, for a reason other than their versions. */
export function differs(name: FactName, one: NodeFacts, other: NodeFacts): boolean {
  const [a, b] = [one.facts[name], other.facts[name]];
  if (!isRead(name, one, other) || a?.value === b?.value) return false;
  if (one.isUnsupported?.(name) === true || other.isUnsupported?.(name) === true) return false;
  // A fact that only one node knows, because of its version or its libraries, counts only if it was configured.
  if (!a || !b) return (a ?? b)?.isDefault !== true;
  if (a.isDefault && b.isDefault && one.version !== other.version) return false;
  return one.notation === other.notation || a.portable === undefined || a.portable !== b.portable;
}

/** Whether a restart changes the fact itself, and not merely as a possible side effect. */
export const isPending = (fact: Fact | undefined): boolean =>
  fact?.next !== undefined && fact.next.cause !== 'side-effect';

export const labelOf = (name: FactName): string =>
  name.replace(/^setting\/|(\/)/, (_, slash) => (slash ? ' ' : ''));

export function showValue(fact: Pick<Fact, 'value' | 'isPublic'> | undefined): string {
  if (fact?.value === undefined) return 'not defined';
  return fact.isPublic || ['', '(disabled)'].includes(fact.value)
    ? `'${fact.value}'`
    : 'set, value not shown';
}

export const showNext = (fact: Fact | undefined): string => showValue(fact && { ...fact, ...fact.next });

export function byNodes(
  entries: readonly (readonly [NodeId, string])[],
  format: (nodes: string, text: string) => string = (nodes, text) => `${nodes}: ${text}`,
): string[] {
  return [...new Set(entries.map(([, text]) => text))].map((text) =>
    format(listed(entries.flatMap(([id, own]) => (own === text ? id : []))), text),
  );
}

export const withAdvice = (remedy: string, name: FactName, { howToChange }: Advice): string =>
  `${remedy} ${howToChange[kindOfFact(name)] ?? ''}`.trimEnd();
