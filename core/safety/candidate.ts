import { listed } from '../format.js';
import type { FactName, NodeFacts } from '../ports/safety.js';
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

/* The rule that a promotion candidate can replace the primary. */

type Comparison = (name: FactName, primary: NodeFacts, candidate: NodeFacts) => boolean;

/** Whether pending changes give both nodes the same value. */
const converges: Comparison = (name, ...nodes) => {
  const [a, b] = nodes.map(({ facts }) => facts[name]);
  if (!a?.next && !b?.next) return false;
  const isConfiguredAlike = a?.configured !== undefined && a.configured === b?.configured;
  return isConfiguredAlike || (a?.next ?? a)?.value === (b?.next ?? b)?.value;
};

/** A candidate may already have applied a change that is still pending on the primary. */
const changesAtPromotion: Comparison = (name, primary, candidate) =>
  differs(name, primary, candidate) && !(converges(name, primary, candidate) && !candidate.facts[name]?.next);

const divergesAtRestart: Comparison = (name, ...nodes) =>
  isRead(name, ...nodes) &&
  nodes.some(({ facts }) => isPending(facts[name])) &&
  !converges(name, ...nodes) &&
  !differs(name, ...nodes);

function differingParts(
  name: FactName,
  primary: Reported,
  candidates: readonly Reported[],
): string | undefined {
  const own = primary.facts[name]?.parts;
  if (!own) return undefined;
  const entries = candidates.map(({ id, facts }) => {
    const other = facts[name]?.parts;
    const parts = Object.keys(own).filter((part) => own[part] !== other?.[part]);
    return [id, other ? `other ${listed(parts)} than on ${primary.id}` : 'not defined'] as const;
  });
  return byNodes(entries).join('; ');
}

/** Reports the facts that would change for clients if one of the candidates were promoted now. */
export const candidateObstacles = (
  primary: Reported,
  candidates: readonly Reported[],
  advice: Advice,
): Obstacle[] =>
  namesOf([primary, ...candidates], 'block').flatMap((name) => {
    const differing = candidates.filter((node) => changesAtPromotion(name, primary, node));
    if (differing.length === 0) return [];
    const values = [primary, ...differing].map(({ id, facts }) => `${id}: ${showValue(facts[name])}`);
    const resolvedByRestart = differing.every((node) => converges(name, primary, node));
    return {
      code: advice.differenceCode ?? 'CANDIDATE_DIFFERS',
      message: `${labelOf(name)} differs between the primary and a promotion candidate, and would change at the switchover (${differingParts(name, primary, differing) ?? values.join('; ')})`,
      remedy: resolvedByRestart
        ? 'Apply the pending value with `rollgate restart FILE`. To restart only some nodes, add `--nodes`.'
        : withAdvice(
            `Make ${labelOf(name)} ${name.startsWith('path/') ? 'usable' : 'the same'} on all nodes.`,
            name,
            advice,
          ),
      ...(resolvedByRestart && { resolvedByRestart }),
      acceptAs: name,
      blocksSwitchover: true,
    };
  });

/** The `cause` of a difference that a restart creates, with or without a switchover. */
export const afterRestart = 'after-restart';

/** Reports pending changes that were made on only some nodes, and that would later block a switchover. */
export const divergenceObstacles = (
  primary: Reported,
  candidates: readonly Reported[],
  advice: Advice,
): Obstacle[] =>
  namesOf([primary, ...candidates], 'block').flatMap((name) => {
    const differing = candidates.filter((node) => divergesAtRestart(name, primary, node));
    if (differing.length === 0) return [];
    const values = [primary, ...differing].map(
      ({ id, facts: { [name]: fact } }) =>
        [id, `${showNext(fact)}, ${isPending(fact) ? 'change pending' : 'unchanged'}`] as const,
    );
    return {
      code: advice.differenceCode ?? 'CANDIDATE_DIFFERS',
      cause: afterRestart,
      message: `${labelOf(name)} would differ between the primary and a promotion candidate after a restart (${byNodes(values).join('; ')})`,
      remedy: `Make ${labelOf(name)} the same in the configuration of all nodes.`,
      acceptAs: name,
    };
  });

/** Reports edits that were made on only some nodes, and that a run applies even to nodes that it does not restart. */
export const reloadObstacles = (nodes: readonly Reported[], advice: Advice): Obstacle[] =>
  namesOf(nodes, 'block').flatMap((name) => {
    const edited = nodes.filter(
      (node) => node.facts[name]?.next?.isReloadable && nodes.some((other) => !converges(name, node, other)),
    );
    if (edited.length === 0) return [];
    const values = nodes.map(({ id, facts }) => [id, showNext(facts[name])] as const);
    return {
      code: advice.differenceCode ?? 'CANDIDATE_DIFFERS',
      message: `${labelOf(name)} would differ between the nodes after the run reloads the edited files of ${listed(edited.map(({ id }) => id))} (${byNodes(values).join('; ')})`,
      remedy:
        'Use the same value in the files of all nodes. If the difference is intended, reload the edited nodes yourself.',
      acceptAs: name,
    };
  });

export function tuningNotes(primary: Reported, candidates: readonly Reported[]): string[] {
  const names = namesOf([primary, ...candidates], 'note').filter((name) =>
    candidates.some((node) => changesAtPromotion(name, primary, node)),
  );
  if (names.length === 0) return [];
  return [
    `tuning or logging settings differ between the nodes, so a new primary may perform differently: ${listed(names.map(labelOf))}`,
  ];
}
