import {
  type BackupFacet,
  type ClusterSpec,
  type ClusterView,
  type Comparison,
  type EffectContext,
  type GroupView,
  messageOf,
  type NodeId,
} from '../../core/index.js';
import { waitUntil } from '../../util/poll.js';
import { type AdapterDependencies, askAdapter } from './adapter.js';
import type { Answer } from './protocol.js';

/** A node that has got its data from another one since the entry was chosen knows no digest of it: then another is chosen. */
const attempts = 3;
/** For the others to come to the entry, ms. */
const patienceMs = 5000;
/** Everything may have to be read for one digest, ms. */
const digestMs = 60_000;

const required = 'the same data digest on every node at the same log entry';

/**
 * The primary chooses an entry, and each node says what it held there. So nobody has to stop writing, and a difference is
 * one. Whatever is not said is unknown.
 */
export const createCompare =
  (
    deps: AdapterDependencies,
    observe: (cluster: ClusterSpec, ctx: EffectContext) => Promise<ClusterView>,
  ): BackupFacet['compare'] =>
  async (cluster, ctx) => {
    let last: Comparison | undefined;
    for (let attempt = 0; attempt < attempts && last?.verdict !== 'hold'; attempt++) {
      const { groups } = await observe(cluster, ctx);
      const found = await Promise.all(groups.map((group) => compareGroup(deps, cluster, group, ctx)));
      last = found.find((c) => c.verdict === 'hold') ?? found.find((c) => c.verdict === 'unknown');
      if (!last) return equal(found.map((c) => c.observed).join('; '), found.map((c) => c.digest).join(' '));
    }
    return last ?? inconclusive('no node was queried');
  };

async function compareGroup(
  deps: AdapterDependencies,
  cluster: ClusterSpec,
  { id, primaries, nodes }: GroupView,
  ctx: EffectContext,
): Promise<Comparison> {
  const [primary, ...others] = primaries;
  if (primary === undefined || others.length > 0)
    return inconclusive(`group ${id} does not have exactly one primary`);
  const ask = (node: NodeId, args: { at?: number }): Promise<Answer<'compare'>> =>
    askAdapter(deps, cluster, node, 'compare', args, { signal: ctx.signal, timeoutMs: digestMs });
  try {
    const chosen = await ask(primary, {});
    const replicas = nodes.filter((n) => n.id !== primary).map((n) => n.id);
    const digests = await Promise.all(
      replicas.map(async (node) => ({ node, digest: await digestAt(ask, node, chosen.at, ctx) })),
    );
    const said = [{ node: primary, digest: chosen.digest }, ...digests];
    const at = `at entry ${chosen.at}`;
    if (said.every((s) => s.digest === chosen.digest))
      return equal(`digest ${chosen.digest} ${at} on ${said.map((s) => s.node).join(', ')}`, chosen.digest);
    const seen = said.map((s) => `${s.node} ${s.digest}`).join(', ');
    return { verdict: 'hold', observed: `${at}: ${seen}`, required };
  } catch (error) {
    ctx.signal.throwIfAborted();
    return inconclusive(messageOf(error));
  }
}

/** @throws what it said last, where it does not come to the entry */
async function digestAt(
  ask: (node: NodeId, args: { at: number }) => Promise<Answer<'compare'>>,
  node: NodeId,
  at: number,
  ctx: EffectContext,
): Promise<string> {
  let digest: string | undefined;
  let failure: unknown;
  const isSaid = async (): Promise<boolean> => {
    try {
      const said = await ask(node, { at });
      if (said.at === at) digest = said.digest;
      else
        failure = new Error(
          `${node} returned a digest for log entry ${said.at} instead of the requested entry ${at}`,
        );
    } catch (error) {
      ctx.signal.throwIfAborted();
      failure = error;
    }
    return digest !== undefined;
  };
  await waitUntil(isSaid, { timeoutMs: patienceMs, pollMs: 100 }, ctx);
  if (digest !== undefined) return digest;
  throw failure;
}

const equal = (observed: string, digest: string): Comparison => ({
  verdict: 'pass',
  observed,
  required,
  digest,
});

const inconclusive = (why: string): Comparison => ({
  verdict: 'unknown',
  observed: `inconclusive: ${why}`,
  required,
});
