import {
  type BackupFacet,
  type Comparison,
  type EffectContext,
  type GroupView,
  messageOf,
  type NodeId,
  type Observed,
  valueOf,
} from '../../core/index.js';
import { poll } from '../../util/poll.js';
import { orUnknown } from '../failures.js';
import { type AdapterContext, type AdapterDependencies, callAdapter } from './adapter.js';
import type { Look } from './observe.js';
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
  (deps: AdapterDependencies, observe: Look): BackupFacet['compare'] =>
  async (cluster, ctx) => {
    const adapter = { ...deps, cluster, ctx };
    let last: Comparison | undefined;
    for (let attempt = 0; attempt < attempts && last?.verdict !== 'hold'; attempt++) {
      const { groups } = await observe(cluster, ctx);
      const found = await Promise.all(groups.map((group) => compareGroup(adapter, group)));
      last = found.find((c) => c.verdict === 'hold') ?? found.find((c) => c.verdict === 'unknown');
      if (!last) return equal(found.map((c) => c.observed).join('; '), found.map((c) => c.digest).join(' '));
    }
    return last ?? inconclusive('no node was queried');
  };

async function compareGroup(
  adapter: AdapterContext,
  { id, primaries, nodes }: GroupView,
): Promise<Comparison> {
  const [primary, ...others] = primaries;
  if (primary === undefined || others.length > 0)
    return inconclusive(`group ${id} does not have exactly one primary`);
  const ask = (node: NodeId, args: { at?: number }): Promise<Answer<'compare'>> =>
    callAdapter(adapter, node, 'compare', args, { timeoutMs: digestMs });
  try {
    const chosen = await ask(primary, {});
    const replicas = nodes.filter((n) => n.id !== primary).map((n) => n.id);
    const digests = await Promise.all(
      replicas.map(async (node) => ({ node, digest: await digestAt(ask, node, chosen.at, adapter.ctx) })),
    );
    const said = [{ node: primary, digest: chosen.digest }, ...digests];
    const at = `at entry ${chosen.at}`;
    if (said.every((s) => s.digest === chosen.digest))
      return equal(`digest ${chosen.digest} ${at} on ${said.map((s) => s.node).join(', ')}`, chosen.digest);
    const seen = said.map((s) => `${s.node} ${s.digest}`).join(', ');
    return { verdict: 'hold', observed: `${at}: ${seen}`, required };
  } catch (error) {
    adapter.ctx.signal.throwIfAborted();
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
  const isAtEntry = (answer: Observed<Answer<'compare'>>): boolean => valueOf(answer)?.at === at;
  const limits = { timeoutMs: patienceMs, pollMs: 100 };
  const answer = await poll(() => orUnknown(ask(node, { at }), ctx), isAtEntry, limits, ctx);
  if (answer.kind === 'unknown') throw new Error(answer.reason);
  if (isAtEntry(answer)) return answer.value.digest;
  throw new Error(
    `${node} returned a digest for log entry ${answer.value.at} instead of the requested entry ${at}`,
  );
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
