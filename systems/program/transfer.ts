import type { GroupView, NodeId, NodeView, Promotion, TransferSwitchover } from '../../core/index.js';
import { messageOf, RollgateError, valueOf } from '../../core/index.js';
import { poll } from '../../util/poll.js';
import type { AdapterDependencies } from './adapter.js';
import { askForChange } from './ask-for-change.js';
import type { Look } from './observe.js';

/** A call with less time than this may end only because the time is over, which says less than the error before it, ms. */
const fairMs = 2000;

/** The adapter asks for it, and what has come of it is seen: its word alone moves nothing. */
export const createTransfer = (deps: AdapterDependencies, look: Look): TransferSwitchover => ({
  kind: 'transfer',
  async transfer(cluster, from, { group, candidates, epoch, timeoutMs, pollMs }, ctx) {
    const end = performance.now() + timeoutMs;
    let seen = 'no primary was found';
    let said: string | undefined;
    let hasFailed = false;
    const ask = async (to: NodeId): Promise<void> => {
      const timeoutMs = Math.max(100, end - performance.now());
      try {
        await askForChange({ ...deps, cluster, ctx }, from, 'transfer', { to }, timeoutMs);
        hasFailed = false;
        seen = `the adapter reported a successful transfer to ${to}, but ${from} is still the primary`;
      } catch (error) {
        ctx.signal.throwIfAborted();
        if (error instanceof RollgateError && error.code === 'EFFECT_OVERTAKEN') throw error;
        hasFailed = true;
        seen = `${from} is still the primary`;
        if (said === undefined || timeoutMs >= fairMs) said = messageOf(error);
      }
    };
    const advance = async (): Promise<Promotion | undefined> => {
      const [found] = (await look(cluster, ctx, group)).groups;
      if (!found) return undefined;
      const [node, ...others] = found.primaries;
      const now = valueOf(found.epoch);
      if (node === undefined || others.length > 0 || now === undefined) {
        const heir = halfWayTo(found, from, candidates);
        if (heir !== undefined) await ask(heir);
        seen = withoutPrimary(found);
        return undefined;
      }
      if (node !== from) {
        if (now <= epoch || !candidates.includes(node)) {
          throw new RollgateError(
            'PRIMARY_MOVED',
            `${node} is the primary in epoch ${now}, but ${candidates.join(' or ')} was expected to take over from ${from} in an epoch (leadership term) after ${epoch}${said === undefined ? '' : `; ${said}`}`,
            'The run checks the cluster again and continues with the current primary.',
          );
        }
        return { group, node, epoch: now, at: new Date().toISOString(), ...(hasFailed && { warning: said }) };
      }
      const to = heirIn(found, candidates);
      if (to === undefined)
        seen = `no promotion candidate (${candidates.join(', ')}) has caught up with ${from}${silences(found)}`;
      else await ask(to);
      return undefined;
    };
    const promotion = await poll(advance, Boolean, { timeoutMs, pollMs }, ctx);
    if (promotion) return promotion;
    throw new RollgateError(
      'PROMOTION_UNVERIFIED',
      `the switchover from ${from} did not complete within ${timeoutMs} ms: ${seen}${said === undefined ? '' : `; ${said}`}`,
      `Check the server logs and the adapter's "transfer" operation, then retry.`,
    );
  },
});

/**
 * The first candidate that has everything. Where nobody votes it is the first one in sync, or none: the adapter of a worker that has
 * died may still be at work, and two calls with two heirs would make two primaries.
 */
function heirIn({ nodes, durability }: GroupView, candidates: readonly NodeId[]): NodeId | undefined {
  const replicas = candidates.flatMap((id) =>
    nodes.filter((n) => n.id === id && valueOf(n.role) === 'replica'),
  );
  const isSynced = (n: NodeView): boolean => valueOf(n.inSync) === true;
  const chosen = valueOf(durability) === 'asynchronous' ? replicas.filter(isSynced).slice(0, 1) : replicas;
  return chosen.find((n) => valueOf(n.lag) === 0)?.id;
}

/** The heir of a move that was cut off between its halves: the old primary follows it already, and nobody elects anybody. */
function halfWayTo(group: GroupView, from: NodeId, candidates: readonly NodeId[]): NodeId | undefined {
  if (valueOf(group.durability) !== 'asynchronous' || group.primaries.length > 0) return undefined;
  // One that does not answer may lead.
  if (group.nodes.some((n) => n.reachable.kind === 'unknown')) return undefined;
  const old = group.nodes.find((n) => n.id === from);
  return candidates.find((id) => old && valueOf(old.upstream) === id);
}

function withoutPrimary(group: GroupView): string {
  const { primaries, epoch } = group;
  if (primaries.length > 1) return `${primaries.join(' and ')} each report the primary role`;
  const why =
    primaries.length === 0 ? 'no node is the primary' : epoch.kind === 'unknown' ? epoch.reason : '';
  return `${why}${silences(group)}`;
}

const silences = ({ nodes }: GroupView): string =>
  nodes.map(({ reachable }) => (reachable.kind === 'unknown' ? `; ${reachable.reason}` : '')).join('');
