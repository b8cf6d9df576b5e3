import { type GroupView, type NodeView, type Position, unknown, valueOf } from '../view.js';
import { type Finding, notKnown, mergeObjections, pass, whyUnmet, whyUnreachable } from './checks.js';

/* These gates apply only to systems that have feature levels, so a missing level counts as unknown. */

const notReported = ({ id }: { id: string }, subject: string) => unknown(`${id} does not report ${subject}`);

export const whyNotAtLevel = (node: NodeView, level: string): Finding | undefined =>
  node.featureLevel === undefined
    ? notKnown(`${node.id} does not report a feature level`)
    : whyUnmet(node.featureLevel, `the feature level of ${node.id}`, (actual) =>
        actual === level ? undefined : `${node.id} is at feature level ${actual}`,
      );

export const whyLevelUnsupported = (node: NodeView, level: string): Finding | undefined =>
  whyUnmet(
    node.understands ?? notReported(node, 'its supported feature levels'),
    `which feature levels ${node.id} supports`,
    (levels) =>
      levels.includes(level)
        ? undefined
        : `${node.id} does not support feature level ${level} (supported: ${levels.join(', ') || 'none'})`,
  );

export const checkVersionFits = (
  { id, featureLevel }: GroupView,
  { version, levels }: { version: string; levels: readonly string[] },
): Finding =>
  whyUnmet(
    featureLevel?.active ?? notReported({ id }, 'a feature level'),
    `the feature level of group ${id}`,
    (active) =>
      levels.includes(active)
        ? undefined
        : `group ${id} is at feature level ${active}, which version ${version} does not support (supported: ${levels.join(', ') || 'none known'})`,
  ) ?? pass(`version ${version} supports the current feature level of group ${id}`);

export const levelSince = ({ nodes }: GroupView): Position | undefined =>
  nodes.flatMap((n) => (n.levelSince && valueOf(n.levelSince)) ?? [])[0];

/**
 * Checks that all nodes changed feature level at the same log position. Passes if the system reports none.
 */
export function checkOnePosition(group: GroupView): Finding {
  const { id, nodes } = group;
  if (nodes.every((n) => n.levelSince === undefined)) {
    return pass(`group ${id} does not report the log position at which its feature level changed`);
  }
  const first = levelSince(group);
  const objections = nodes.flatMap(
    (n) =>
      whyUnreachable(n) ??
      whyUnmet(
        n.levelSince ?? notReported(n, 'this position'),
        `the log position at which ${n.id} changed feature level`,
        (position) =>
          position.offset === first?.offset
            ? undefined
            : `${n.id} changed feature level at log position ${position.text}, expected ${first?.text ?? ''}`,
      ) ??
      [],
  );
  return (
    mergeObjections(objections) ??
    pass(`all nodes in group ${id} changed feature level at log position ${first?.text ?? ''}`)
  );
}

export const activeLevel = (group: GroupView | undefined): string | undefined =>
  group?.featureLevel && valueOf(group.featureLevel.active);
