import { z } from 'zod';
import type { EffectContext, Guard, NodeHost } from '../../../../core/index.js';
import { jsonIn } from '../../../../util/json.js';
import { standbySignal } from '../replica.js';

const GuardNote = z.object({
  runId: z.string(),
  was: z.enum(['primary', 'replica']),
  heir: z.string().optional(),
  at: z.string(),
}) satisfies z.ZodType<Guard>;

/**
 * PostgreSQL starts as a standby when standby.signal is there and never looks into it, so the guard is written there
 * (https://www.postgresql.org/docs/17/warm-standby.html#STANDBY-SERVER-OPERATION).
 */
export async function readSignal(
  host: NodeHost,
  ctx: EffectContext,
): Promise<{ readonly standby: boolean; readonly guard?: Guard }> {
  const content = await host.files.read(standbySignal, ctx);
  if (content === undefined) return { standby: false };
  const guard = parse(content.toString('utf8'));
  return { standby: true, ...(guard && { guard }) };
}

/** The guard's file while a former primary starts, which `standby.signal` would forbid; the server ignores it. */
const resuming = 'rollgate.resume';

export async function readResuming(host: NodeHost, ctx: EffectContext): Promise<Guard | undefined> {
  return parse((await host.files.read(resuming, ctx))?.toString('utf8') ?? '');
}

export const writeResuming = (host: NodeHost, guard: Guard, ctx: EffectContext): Promise<void> =>
  host.files.write(resuming, `${JSON.stringify(guard)}\n`, ctx);

export const liftResuming = (host: NodeHost, ctx: EffectContext): Promise<void> =>
  host.files.remove(resuming, ctx);

/** Text that others have written there is no guard of ours. */
const parse = (text: string): Guard | undefined =>
  text.startsWith('{') ? GuardNote.safeParse(jsonIn(text)).data : undefined;

export const writeGuard = (host: NodeHost, guard: Guard, ctx: EffectContext): Promise<void> =>
  host.files.write(standbySignal, `${JSON.stringify(guard)}\n`, ctx);

/** Make the node an ordinary replica. */
export const liftGuard = (host: NodeHost, ctx: EffectContext): Promise<void> =>
  host.files.write(standbySignal, '', ctx);
