import { z } from 'zod';
import type { EffectContext, Guard, NodeHost } from '../../../../../core/index.js';
import { tryParseJson } from '../../../../util/json.js';
import { standbySignal } from '../replica.js';

/*
 * The guard is stored as JSON in `standby.signal`, whose content the server ignores.
 * https://www.postgresql.org/docs/17/warm-standby.html#STANDBY-SERVER-OPERATION
 *
 *   standby.signal         rollgate.resume   state of the node
 *   absent                 absent            ordinary primary
 *   guard, was `primary`   absent            fenced, or about to be; `heir` may have been promoted
 *   guard, was `replica`   absent            candidate that is stopped to cancel its promotion
 *   guard, then absent     guard             fenced primary that is being restarted as the primary
 *   no guard in it         absent            ordinary replica
 */

const GuardSchema = z.object({
  runId: z.string(),
  was: z.enum(['primary', 'replica']),
  heir: z.string().optional(),
  at: z.string(),
}) satisfies z.ZodType<Guard>;

export async function readSignal(
  host: NodeHost,
  ctx: EffectContext,
): Promise<{ readonly standby: boolean; readonly guard?: Guard }> {
  const content = await host.files.read(standbySignal, ctx);
  if (content === undefined) return { standby: false };
  const guard = parse(content.toString('utf8'));
  return { standby: true, ...(guard && { guard }) };
}

/**
 * This file holds the guard while a node restarts as the primary, which `standby.signal` would prevent.
 * PostgreSQL ignores it.
 */
const resumeFile = 'rollgate.resume';

export async function readResumeGuard(host: NodeHost, ctx: EffectContext): Promise<Guard | undefined> {
  return parse((await host.files.read(resumeFile, ctx))?.toString('utf8') ?? '');
}

export const writeResumeGuard = (host: NodeHost, guard: Guard, ctx: EffectContext): Promise<void> =>
  host.files.write(resumeFile, `${JSON.stringify(guard)}\n`, ctx);

export const clearResumeGuard = (host: NodeHost, ctx: EffectContext): Promise<void> =>
  host.files.remove(resumeFile, ctx);

/** Returns `undefined` for content that rollgate did not write. */
const parse = (text: string): Guard | undefined =>
  text.startsWith('{') ? GuardSchema.safeParse(tryParseJson(text)).data : undefined;

/** Only Patroni's watchdog (`end-maintenance.sh`) reads `promoting`. */
export const writeGuard = (
  host: NodeHost,
  guard: Guard & { readonly promoting?: true },
  ctx: EffectContext,
): Promise<void> => host.files.write(standbySignal, `${JSON.stringify(guard)}\n`, ctx);

/** Clears the guard but keeps `standby.signal`, which leaves an ordinary replica. */
export const clearGuard = (host: NodeHost, ctx: EffectContext): Promise<void> =>
  host.files.write(standbySignal, '', ctx);
