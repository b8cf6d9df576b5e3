import type { ClusterSpec, RehearsalObstacle } from '../../../../core/index.js';
import { counted, parseStandbyNames, type StandbyRule } from '../../server/standby-names.js';
import { othersOf } from '../switchover/control-file.js';
import type { Answering } from './node.js';

/**
 * Nodes whose commits would wait for ever once they are the primary, with every node of the cluster file back. Who streams from
 * a node now still does then. A program that only keeps the log may follow the primary by itself: that is for whoever accepts
 * the window to know.
 */
export function hangingCommits(
  cluster: ClusterSpec,
  nodes: readonly Answering[],
  heirs: readonly string[],
  staying: readonly string[] = [],
): RehearsalObstacle[] {
  const isNode = (name: string): boolean =>
    cluster.nodes.some((n) => n.id.toLowerCase() === name.toLowerCase());
  const strangers = nodes.flatMap((upstream) =>
    upstream.standbys.filter((s) => !isNode(s.name)).map((s) => ({ ...s, upstream: upstream.id })),
  );
  return nodes
    .filter((n) => heirs.includes(n.id))
    .flatMap((heir) => {
      const rule = ruleOf(heir.standbyNames);
      if (!rule) return [];
      const there = [
        ...othersOf(cluster, heir.id).filter(
          (id) =>
            !staying.includes(id) || heir.standbys.some((s) => s.name.toLowerCase() === id.toLowerCase()),
        ),
        ...strangers.filter((s) => s.upstream === heir.id || !s.applies).map((s) => s.name),
      ];
      const confirming = counted(rule, there);
      if (confirming.length >= rule.count) return [];
      const missing = strangers.filter((s) => s.applies && counted(rule, [s.name]).length > 0);
      return [obstacleOf(heir, rule, confirming, missing)];
    });
}

/** A rule that cannot be read is refused where the quorum is looked at. */
function ruleOf(text: string): StandbyRule | undefined {
  try {
    return parseStandbyNames(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function obstacleOf(
  { id, standbyNames }: Answering,
  rule: StandbyRule,
  confirming: readonly string[],
  missing: readonly { readonly name: string; readonly upstream: string }[],
): RehearsalObstacle {
  const seen = missing.map(
    ({ name, upstream }) => `${name} streams from ${upstream} but is not in the cluster file`,
  );
  const names = [...new Set(missing.map((m) => m.name))].join(' and ');
  return {
    code: 'COMMITS_WOULD_WAIT',
    node: id,
    message: [
      `commits would block indefinitely if ${id} were promoted, because its synchronous_standby_names is "${standbyNames}" (standbys required: ${rule.count}, available: ${confirming.join(', ') || 'none'})`,
      ...seen,
    ].join('; '),
    remedy:
      names === ''
        ? `List enough of the other nodes in synchronous_standby_names on ${id}.`
        : `Add ${names} to the cluster file, or list enough of the other nodes in synchronous_standby_names on ${id}.`,
  };
}
