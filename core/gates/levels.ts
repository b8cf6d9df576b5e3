import { type GroupView, type NodeView, type Position, unknown, valueOf } from '../view.js';
import { type Finding, notKnown, objecting, pass, whyUnmet, whyUnreachable } from './facts.js';

/* Gates on feature levels. A level that a node does not report is unknown: systems without levels are never asked. */

const nothingSaid = ({ id }: { id: string }, what: string) => unknown(`${id} does not report ${what}`);

/** The node itself is on this feature level. */
export const whyNotAtLevel = (node: NodeView, level: string): Finding | undefined =>
  node.featureLevel === undefined
    ? notKnown(`${node.id} does not report a feature level`)
    : whyUnmet(node.featureLevel, `the feature level of ${node.id}`, (seen) =>
        seen === level ? undefined : `${node.id} is at feature level ${seen}`,
      );

/** The running release of the node says itself that it understands this feature level. */
export const whyLevelUnsupported = (node: NodeView, level: string): Finding | undefined =>
  whyUnmet(
    node.understands ?? nothingSaid(node, 'its supported feature levels'),
    `which feature levels ${node.id} supports`,
    (levels) =>
      levels.includes(level)
        ? undefined
        : `${node.id} does not support feature level ${level} (supported: ${levels.join(', ') || 'none'})`,
  );

/** Whether a version, which understands these feature levels, can take part in the group as it is now. */
export const checkVersionFits = (
  { id, featureLevel }: GroupView,
  { version, levels }: { version: string; levels: readonly string[] },
): Finding =>
  whyUnmet(
    featureLevel?.active ?? nothingSaid({ id }, 'a feature level'),
    `the feature level of group ${id}`,
    (active) =>
      levels.includes(active)
        ? undefined
        : `group ${id} is at feature level ${active}, which version ${version} does not support (supported: ${levels.join(', ') || 'none known'})`,
  ) ?? pass(`version ${version} supports the current feature level of group ${id}`);

/** Where the feature level changed, as the first node that knows it says. */
export const levelSince = ({ nodes }: GroupView): Position | undefined =>
  nodes.flatMap((n) => (n.levelSince && valueOf(n.levelSince)) ?? [])[0];

/** The feature level changed at the same entry of the log on every node; a system that does not say where is not asked. */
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
        n.levelSince ?? nothingSaid(n, 'this position'),
        `the log position at which ${n.id} changed feature level`,
        (at) =>
          at.offset === first?.offset
            ? undefined
            : `${n.id} changed feature level at log position ${at.text}, expected ${first?.text ?? ''}`,
      ) ??
      [],
  );
  return (
    objecting(objections) ??
    pass(`all nodes in group ${id} changed feature level at log position ${first?.text ?? ''}`)
  );
}

/** Returns the feature level of a group, or `undefined` if it has none or the level is unknown. */
export const activeLevel = (group: GroupView | undefined): string | undefined =>
  group?.featureLevel && valueOf(group.featureLevel.active);
