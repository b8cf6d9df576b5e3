import {
  type EffectContext,
  messageOf,
  type MigrationFacet,
  type Pair,
  type Side,
} from '../../../core/index.js';
import { auditKey, type FenceAudit } from '../../../core/kinds/major-upgrade/fence-audit.js';
import { type ActivityDependencies, sleep } from '../../effect.js';

/*
 * An audit reads the WAL of the fenced cluster to detect writes that bypassed the fence. There is nothing to
 * audit before replication starts or during a cutover.
 */

type Dependencies = Pick<ActivityDependencies, 'secrets'>;

/**
 * Returns `null` if there is nothing to audit. A failed audit of the target throws, because the next step may
 * cut over to it or empty it. A failed audit of the source does not, because the source may be permanently
 * lost and finalization checks it again.
 */
export const auditFence: typeof tryAudit = async (deps, facet, input, ctx) =>
  input.side === 'source'
    ? tryAudit(deps, facet, input, ctx)
    : ((await facet.auditFence?.(input.pair, input.side, ctx)) ?? null);

async function tryAudit(
  { secrets }: Dependencies,
  facet: MigrationFacet,
  { pair, side }: { pair: Pair; side: Side },
  ctx: EffectContext,
): Promise<FenceAudit | null> {
  try {
    return (await facet.auditFence?.(pair, side, ctx)) ?? null;
  } catch (error) {
    ctx.signal.throwIfAborted();
    const message = `could not check fenced cluster ${pair[side].name} for unexpected writes: ${secrets.redact(messageOf(error))}`;
    return { side, kind: 'unverified', message };
  }
}

/** @param input.known The `auditKey` of the audit that the workflow has already recorded. */
export async function watchFence(
  deps: Dependencies,
  facet: MigrationFacet,
  input: { pair: Pair; side: Side; known: string },
  ctx: EffectContext,
): Promise<FenceAudit | null> {
  if (!facet.auditFence) return null;
  for (;;) {
    const startedAt = performance.now();
    const audit = await tryAudit(deps, facet, input, ctx);
    if (audit && auditKey(audit) !== input.known) return audit;
    // Each audit rereads some WAL, so a busy server is audited less often.
    await sleep(Math.min(60_000, Math.max(3000, 5 * (performance.now() - startedAt))), ctx.signal);
  }
}
