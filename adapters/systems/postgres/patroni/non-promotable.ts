import type { SpecialReplica, NodeView } from '../../../../core/index.js';
import type { PatroniFacts } from './facts.js';
import { hasTag, isOn, isSynchronous } from './status.js';

/**
 * Returns why a member must not be promoted, based on its Patroni tags and its server's state,
 * or `undefined` for an ordinary member. Patroni itself sets each member's upstream and retains WAL for it.
 * https://patroni.readthedocs.io/en/latest/yaml_configuration.html#tags
 */
export function whyNotPromotable(
  { id, aside: fromServer }: NodeView,
  shared: PatroniFacts['shared'],
): SpecialReplica | undefined {
  const member = typeof shared === 'string' ? undefined : shared.cluster.members.find((m) => m.name === id);
  const isSync = typeof shared !== 'string' && isSynchronous(shared.settings);
  const tags = [
    ...(member && hasTag(member, 'nofailover') ? ['nofailover'] : []),
    // In synchronous mode, Patroni elects only synchronous standbys.
    ...(member && isSync && hasTag(member, 'nosync') ? ['nosync'] : []),
    ...(isOn(member?.tags?.['nostream']) ? ['nostream'] : []),
  ];
  const reasons = [
    ...(fromServer ? [fromServer.reason] : []),
    ...(tags.length > 0 ? [`is tagged ${tags.join(' and ')} in Patroni`] : []),
  ];
  if (reasons.length === 0) return undefined;
  const isDelayed = fromServer?.late === true || tags.includes('nostream');
  return {
    reason: reasons.join(', and '),
    ...(isDelayed ? { late: true } : fromServer?.follows !== undefined && { follows: fromServer.follows }),
  };
}
