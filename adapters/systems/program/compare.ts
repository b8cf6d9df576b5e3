import {
  type BackupFacet,
  type Comparison,
  type EffectContext,
  type GroupView,
  messageOf,
  type NodeId,
  type Observed,
  valueOf,
} from '../../../core/index.js';
import { poll } from '../../util/poll.js';
import { orUnknown } from '../failures.js';
import { type AdapterContext, type AdapterDependencies, callAdapter } from './adapter.js';
import type { Observe } from './observe.js';
import type { AdapterResponse } from './protocol.js';

/**
 * A node that has since been restored from a snapshot has no digest for the chosen entry, so a retry chooses
 * a new entry.
 */
const maxAttempts = 3;
/** How long a replica may take to reach the chosen entry. */
const catchUpMs = 5000;
/** Computing a digest may read all of the data. */
const digestMs = 60_000;

const required = 'the same data digest on every node at the same log entry';

/**
 * Checks that all nodes of a custom service have the same data. The primary chooses a log entry, and every
 * node returns the digest of its data as of that entry, so writes can continue. The verdict is `hold` for a
 * mismatch and `unknown` if a digest is missing.
 */
export const createCompare =
  (deps: AdapterDependencies, observe: Observe): BackupFacet['compare'] =>
  async (cluster, ctx) => {
    const adapter = { ...deps, cluster, ctx };
    for (let attempt = 1; ; attempt++) {
      const { groups } = await observe(cluster, ctx);
      const results = await Promise.all(groups.map((group) => compareGroup(adapter, group)));
      const mismatch = results.find((c) => c.verdict === 'hold');
      if (mismatch) return mismatch;
      const incomplete = results.find((c) => c.verdict === 'unknown');
      if (!incomplete)
        return equal(results.map((c) => c.observed).join('; '), results.map((c) => c.digest).join(' '));
      if (attempt === maxAttempts) return incomplete;
    }
  };

async function compareGroup(
  adapter: AdapterContext,
  { id, primaries, nodes }: GroupView,
): Promise<Comparison> {
  const [primary, ...others] = primaries;
  if (primary === undefined || others.length > 0)
    return inconclusive(`group ${id} does not have exactly one primary`);
  const query = (node: NodeId, args: { at?: number }): Promise<AdapterResponse<'compare'>> =>
    callAdapter(adapter, node, 'compare', args, { timeoutMs: digestMs });
  try {
    const chosen = await query(primary, {});
    const replicas = nodes.filter((n) => n.id !== primary).map((n) => n.id);
    const digests = await Promise.all(
      replicas.map(async (node) => ({
        node,
        digest: await waitForDigest(query, node, chosen.at, adapter.ctx),
      })),
    );
    const all = [{ node: primary, digest: chosen.digest }, ...digests];
    const atEntry = `at entry ${chosen.at}`;
    if (all.every((s) => s.digest === chosen.digest))
      return equal(
        `digest ${chosen.digest} ${atEntry} on ${all.map((s) => s.node).join(', ')}`,
        chosen.digest,
      );
    const details = all.map((s) => `${s.node} ${s.digest}`).join(', ');
    return { verdict: 'hold', observed: `${atEntry}: ${details}`, required };
  } catch (error) {
    adapter.ctx.signal.throwIfAborted();
    return inconclusive(messageOf(error));
  }
}

/**
 * Polls a node until it returns the digest for entry `at`.
 * @throws Error with the last failure if the node does not do so in time.
 */
async function waitForDigest(
  query: (node: NodeId, args: { at: number }) => Promise<AdapterResponse<'compare'>>,
  node: NodeId,
  at: number,
  ctx: EffectContext,
): Promise<string> {
  const isAtEntry = (response: Observed<AdapterResponse<'compare'>>): boolean => valueOf(response)?.at === at;
  const limits = { timeoutMs: catchUpMs, pollMs: 100 };
  const response = await poll(() => orUnknown(query(node, { at }), ctx), isAtEntry, limits, ctx);
  if (response.kind === 'unknown') throw new Error(response.reason);
  if (isAtEntry(response)) return response.value.digest;
  throw new Error(
    `${node} returned a digest for log entry ${response.value.at} instead of the requested entry ${at}`,
  );
}

const equal = (observed: string, digest: string): Comparison => ({
  verdict: 'pass',
  observed,
  required,
  digest,
});

const inconclusive = (reason: string): Comparison => ({
  verdict: 'unknown',
  observed: `inconclusive: ${reason}`,
  required,
});
