import { escapeIdentifier } from 'pg';
import { messageOf } from '../../../../../core/index.js';
import { counted } from '../../../../../core/format.js';
import { streamName } from '../../server/objects.js';
import { parseStandbyNames } from '../../server/standby-names.js';

/* If the target's commits wait for the reverse subscription, a failback loses no acknowledged write. */

type SynchronousRule =
  | { readonly kind: 'rule'; readonly value: string }
  | { readonly kind: 'refused'; readonly reason: string; readonly remedy: string };

/**
 * Extends `synchronous_standby_names` so that every commit also waits for the reverse subscription. The
 * setting has one list and one count, so this is possible only if it already requires all listed standbys.
 * For example, "the subscription and one of two standbys" cannot be expressed, because the two standbys alone
 * would satisfy a count of two.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES
 * @param current the value in effect on the primary
 * @param self the primary's own name, which is omitted because it never acknowledges a commit
 * @param subscriptions one name for each database. All are required, because a subscription also acknowledges
 * the commits of other databases, which it skips.
 */
export function withReverseStandby(
  current: string,
  self?: string,
  subscriptions: readonly string[] = [streamName('back')],
): SynchronousRule {
  const subscription = streamName('back');
  let rule: ReturnType<typeof parseStandbyNames>;
  try {
    rule = parseStandbyNames(current);
  } catch (error) {
    return refused(current, `could not be parsed: ${messageOf(error)}`);
  }
  if (!rule) return { kind: 'rule', value: requiringAll(subscriptions) };
  if (rule.names.some((name) => name.toLowerCase() === subscription)) return { kind: 'rule', value: current };
  if (rule.names.includes('*'))
    return refused(current, 'matches any standby, including the reverse replication connection');
  const others = rule.names.filter((name) => name.toLowerCase() !== self?.toLowerCase());
  const distinct = [...new Set(others.map((name) => name.toLowerCase()))];
  if (rule.count < distinct.length) {
    return refused(
      current,
      `requires only ${rule.count} of ${distinct.length} standbys, so it cannot be extended to always require ${subscription}`,
    );
  }
  if (rule.count > distinct.length) {
    return refused(
      current,
      `requires ${counted(rule.count, 'standby')} but lists only ${distinct.length}, so commits would block indefinitely`,
    );
  }
  return { kind: 'rule', value: requiringAll([...subscriptions, ...distinct]) };
}

const requiringAll = (names: readonly string[]): string =>
  `FIRST ${names.length} (${names.map((name) => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : escapeIdentifier(name))).join(', ')})`;

const refused = (current: string, problem: string): SynchronousRule => ({
  kind: 'refused',
  reason: `synchronous_standby_names = '${current}' ${problem}`,
  remedy:
    "Until finalization, leave synchronous_standby_names empty on the target primary, or require all listed standbys, as in 'FIRST 2 (a, b)'. Alternatively, set observe.synchronousReverse to false and acknowledge the risk with --accept reverse-asynchronous.",
});
