import {
  type EffectContext,
  messageOf,
  type MigrationFacet,
  type Pair,
  unknown,
} from '../../../core/index.js';
import type { AuditInput } from '../../../core/kinds/major-upgrade/activities.js';
import { judgeReverse } from '../../../core/kinds/major-upgrade/reverse.js';
import {
  auditKey,
  type FenceAudit,
  isKeyOfLag,
  type ReverseStatus,
} from '../../../core/kinds/major-upgrade/fence-audit.js';
import { type ActivityDependencies, sleep } from '../../effect.js';

/*
 * An audit reads the WAL of the fenced cluster to detect writes that bypassed the fence. There is nothing to
 * audit before replication starts or during a cutover.
 */

type Dependencies = Pick<ActivityDependencies, 'secrets'>;
type Input = AuditInput & { readonly pair: Pair; readonly known?: string };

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
  deps: Dependencies,
  facet: MigrationFacet,
  input: Input,
  ctx: EffectContext,
): Promise<FenceAudit | null> {
  const { pair, side } = input;
  const reverse = await checkReverse(deps, facet, input, ctx);
  const audit = await facet.auditFence?.(pair, side, ctx).catch((error: unknown): FenceAudit => {
    ctx.signal.throwIfAborted();
    const message = `could not check fenced cluster ${pair[side].name} for unexpected writes: ${deps.secrets.redact(messageOf(error))}`;
    return { side, kind: 'unverified', message };
  });
  return audit ? { ...audit, ...(reverse && { reverse }) } : null;
}

async function checkReverse(
  { secrets }: Dependencies,
  facet: MigrationFacet,
  { pair, side, maxReverseLag, known = '' }: Input,
  ctx: EffectContext,
): Promise<ReverseStatus | undefined> {
  if (side !== 'source' || maxReverseLag === undefined) return undefined;
  const wasBehind = isKeyOfLag(known);
  try {
    const failover = await facet.maintainReverse?.(pair, ctx);
    return judgeReverse(await facet.stream(pair, 'back', ctx), maxReverseLag, failover, wasBehind);
  } catch (error) {
    ctx.signal.throwIfAborted();
    const cause = unknown(secrets.redact(messageOf(error)));
    return judgeReverse({ flowing: cause, lag: cause }, maxReverseLag, undefined, wasBehind);
  }
}

/** @param input.known The `auditKey` of the audit that the workflow has already recorded. */
export async function watchFence(
  deps: Dependencies,
  facet: MigrationFacet,
  input: Input,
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
