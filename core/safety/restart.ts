import type { Fact, FactName } from '../ports/safety.js';
import type { Obstacle } from '../view.js';
import {
  type Advice,
  byNodes,
  differs,
  isPending,
  isRead,
  labelOf,
  namesOf,
  type Reported,
  showNext,
  showValue,
  withAdvice,
} from './facts.js';
import type { NodeCheck, RestartBaseline } from './state.js';

/* The rule that a restart changes only what the plan says. */

const preservedFacts = (nodes: readonly Reported[]): FactName[] => namesOf(nodes, 'block', 'per-node');

const pendingOn = (nodes: readonly Reported[], name: FactName): Reported[] =>
  nodes.filter(({ facts }) => isPending(facts[name]));

function showChange(fact: Fact | undefined): string {
  const [from, to] = [showValue(fact), showNext(fact)];
  return from === to ? 'values not shown' : `${from} → ${to}`;
}

const describeChange = (nodes: readonly Reported[], name: FactName): string =>
  `${labelOf(name)} (${byNodes(nodes.map(({ id, facts }) => [id, showChange(facts[name])])).join('; ')})`;

/** The key omits the next value, so that an operator can correct a value with which a node did not start. */
const changeKey = (name: FactName, { facts }: Reported): string => `${name}=${showValue(facts[name])}`;

export const plannedChanges = (nodes: readonly Reported[]): string[] => [
  ...new Set(
    preservedFacts(nodes).flatMap((name) => pendingOn(nodes, name).map((node) => changeKey(name, node))),
  ),
];

export const changeNotes = (nodes: readonly Reported[]): string[] =>
  namesOf(nodes, 'block', 'per-node', 'note', 'ignore').flatMap((name) => {
    const changing = pendingOn(nodes, name);
    const earlier = changing.some(({ facts }) => facts[name]?.next?.isReloadable)
      ? '; a reload by this run also applies the edit, even on the primary'
      : '';
    return changing.length === 0 ? [] : `a restart changes ${describeChange(changing, name)}${earlier}`;
  });

export const startObstacles = (nodes: readonly Reported[]): Obstacle[] =>
  nodes.flatMap(({ id, startFailure }) =>
    startFailure === undefined
      ? []
      : {
          code: 'WOULD_NOT_START',
          node: id,
          message: `${id} would not start again: ${startFailure}`,
          remedy: `Correct the configuration of ${id} before the node is stopped.`,
          acceptAs: 'start-failure',
        },
  );

/** Reports the values that a restart would lose, unless another node shows that the same change is an edit. */
export const unsavedObstacles = (nodes: readonly Reported[], advice: Advice): Obstacle[] =>
  preservedFacts(nodes).flatMap((name) => {
    const changing = pendingOn(nodes, name);
    const edits = changing.map(({ facts }) => facts[name]).filter((fact) => fact?.next?.cause === 'edit');
    const unsaved = changing.filter(
      ({ facts: { [name]: own } }) =>
        !edits.some((edit) => edit?.value === own?.value && edit?.next?.value === own?.next?.value),
    );
    if (unsaved.length === 0) return [];
    return {
      code: 'RESTART_WOULD_CHANGE',
      message: `a restart would change ${describeChange(unsaved, name)}, because the value in use is not in the configuration files`,
      remedy: withAdvice('Save the value in use, or apply the saved value, on all nodes.', name, advice),
      acceptAs: name,
    };
  });

/** A plan cannot display how a user changes, so only a run whose purpose is to apply edits may do so unacknowledged. */
export const userEditObstacles = (nodes: readonly Reported[]): Obstacle[] =>
  preservedFacts(nodes).flatMap((name) => {
    const changing = pendingOn(nodes, name).filter(({ facts }) => facts[name]?.value !== undefined);
    if (!name.startsWith('user/') || changing.length === 0) return [];
    return {
      code: 'RESTART_WOULD_CHANGE',
      message: `a restart would apply an edit of ${describeChange(changing, name)}, which can lock out its clients`,
      remedy: 'Revert the edit, or apply it first with `rollgate restart FILE`.',
      acceptAs: name,
      resolvedByRestart: true,
    };
  });

export const unplannedObstacles = (
  node: Reported,
  { changes, appliesEdits }: Pick<NodeCheck, 'changes' | 'appliesEdits'>,
  advice: Advice,
): Obstacle[] =>
  preservedFacts([node])
    .filter((name) => isPending(node.facts[name]) && !changes.includes(changeKey(name, node)))
    .filter((name) => !(appliesEdits && node.facts[name]?.next?.cause === 'edit'))
    .map((name) => ({
      code: 'RESTART_WOULD_CHANGE',
      node: node.id,
      message: `a restart would change ${describeChange([node], name)}, which the plan did not list`,
      remedy: withAdvice('Revert the change, or complete it on all nodes.', name, advice),
      acceptAs: name,
    }));

const showOwn = (fact: Fact | undefined): string => (fact?.isDefault ? 'the default' : showValue(fact));

/** The reference of a node that no running node can be compared with. Every configured value differs from it. */
const defaults: Reported = { id: '', facts: {} };

export function baselineOf(node: Reported, reference = defaults): RestartBaseline {
  const names = preservedFacts([node, reference]);
  // Defaults that differ now may still differ once both nodes run the same version.
  const differing = names.filter((name) => differs(name, node, { ...reference, version: node.version }));
  return {
    node: node.id,
    ...(reference !== defaults && { reference: reference.id }),
    differing: Object.fromEntries(differing.map((name) => [name, showOwn(node.facts[name])])),
    pending: names
      .filter(
        (name) => !isRead(name, node, reference) || [node, reference].some(({ facts }) => facts[name]?.next),
      )
      .concat(node.setInUpgrade ?? []),
  };
}

/** Reports the facts that a restart has changed unexpectedly. */
export function restartedObstacles(
  node: Reported,
  running: Reported | undefined,
  { differing, pending }: RestartBaseline,
  advice: Advice,
): Obstacle[] {
  const reference = running ?? defaults;
  const names = new Set([...preservedFacts([node, reference]), ...(Object.keys(differing) as FactName[])]);
  return [...names].flatMap((name) => {
    const [before, fact] = [differing[name], node.facts[name]];
    const isSame =
      before === undefined
        ? !differs(name, node, reference)
        : [showOwn(fact), showValue(fact)].includes(before);
    if (isSame || pending.includes(name) || !isRead(name, node) || node.isUnsupported?.(name)) return [];
    const other = `${reference.id}: ${showValue(reference.facts[name])}`;
    return {
      code: 'RESTART_CHANGED',
      node: node.id,
      message:
        before === undefined && running
          ? `${labelOf(name)} was the same on both nodes before the restart of ${node.id}, but now differs (${node.id}: ${showValue(fact)}; ${other})`
          : `${labelOf(name)} changed during the restart of ${node.id} (before: ${before ?? 'the default'}; now: ${showValue(fact)})`,
      remedy: withAdvice('Restore the previous value, then retry the step.', name, advice),
      acceptAs: name,
    };
  });
}
