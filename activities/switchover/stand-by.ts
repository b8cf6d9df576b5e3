import { Context } from '@temporalio/activity';
import {
  type EffectContext,
  messageOf,
  type SettledPrimary,
  type Settling,
  type StandByActivities,
  type StoodIn,
} from '../../core/index.js';
import { poll } from '../../util/poll.js';
import { type ActivityDependencies, effect, sleep, withToken } from '../effect.js';
import { settlePrimary } from '../settle-primary.js';
import { type Journal, reportOf } from './journal.js';

/** The first attempt to move the primary, as Temporal knows it; times are ms by its clock. */
interface UnderWay {
  readonly workers: Pick<StoodIn, 'silent' | 'by'>;
  /** The last sign of life of it, or of another one who stands by and comes first. */
  readonly heardAt: number;
  /** Above the token of that attempt and of those who come first, and below that of the next attempt. */
  readonly token: number;
}

/**
 * `queued`: no worker has an attempt now. `over`: it has ended, is to be cancelled, has gone to a later attempt, or would die with
 * this worker.
 */
export type Ahead = UnderWay | 'queued' | 'over';
export type LookAhead = () => Promise<Ahead>;

type Dependencies = Pick<ActivityDependencies, 'system' | 'router' | 'secrets'>;

/** A worker gives a sign of life every 500 ms. After so long a silence the nodes are looked at, and then it is replaced, ms. */
const lateMs = 600;
const silentMs = 750;
/** How often Temporal is asked from then on, ms. */
const againMs = 100;

export const createStandBy = (deps: Dependencies, ahead: LookAhead): StandByActivities => ({
  standBy: (input) =>
    effect(input, deps.secrets, async (ctx) => {
      const { info, log } = Context.current();
      const done = await standBy(deps, input, ahead, ctx, info.startToCloseTimeoutMs);
      if (done) log.warn('took over a switchover from an unresponsive worker', { ...done });
      return done;
    }),
});

/**
 * Temporal needs two seconds to miss a worker and to hand its work to another, and between fence and promotion nobody can write.
 * This is an attempt that comes earlier. Nobody loses a write if the silent one lives: it is overtaken by a newer token as by any
 * retry, and Temporal's next attempt overtakes this one, looks at the nodes, and is the one that the run believes.
 */
export async function standBy(
  deps: Dependencies,
  input: Settling,
  ahead: LookAhead,
  ctx: EffectContext,
  attemptMs: number,
): Promise<StoodIn | undefined> {
  const began = performance.now();
  await sleep(lateMs, ctx.signal);
  for (;;) {
    if (!(await untilSilent(lateMs, ahead, ctx))) return undefined;
    if (await isBegun(deps, input, ctx)) break;
    await sleep(againMs, ctx.signal);
  }
  const seen = await untilSilent(silentMs, ahead, ctx);
  if (!seen) return undefined;
  const spentMs = performance.now() - began;
  const done = await takeOver(deps, input, ahead, { ...ctx, spentMs, token: seen.token }, attemptMs);
  return { ...done, ...seen.workers };
}

/** @returns the attempt, once it has not been heard for `ms`; `undefined` when it is over before */
async function untilSilent(ms: number, ahead: LookAhead, ctx: EffectContext): Promise<UnderWay | undefined> {
  for (;;) {
    const seen = await ahead();
    if (seen === 'over') return undefined;
    const silence = seen === 'queued' ? 0 : Date.now() - (ctx.clockAheadMs ?? 0) - seen.heardAt;
    if (seen !== 'queued' && silence >= ms) return seen;
    await sleep(ms - silence, ctx.signal);
  }
}

/** While the former primary takes writes nothing is urgent. This look has no token, and opens the connections. */
async function isBegun(
  { system }: Dependencies,
  { cluster, group, move }: Settling,
  ctx: EffectContext,
): Promise<boolean> {
  const { switchover } = system(cluster);
  if (switchover?.kind !== 'fence') return false;
  const nodes = await switchover.look(cluster, group, { quick: true, known: [] }, ctx);
  return nodes.some(({ node, kind }) => kind === (node === move?.from ? 'closed' : 'primary'));
}

async function takeOver(
  deps: Dependencies,
  input: Settling,
  ahead: LookAhead,
  ctx: EffectContext & { readonly token: number },
  attemptMs: number,
): Promise<SettledPrimary> {
  const journal: Journal = { did: [] };
  const over = new AbortController();
  const signal = AbortSignal.any([ctx.signal, over.signal]);
  // It ends when the next attempt has begun, and also when Temporal cannot say whether it has.
  let unknown: string | undefined;
  const end = (): void => over.abort();
  const watching = poll(ahead, (attempt) => attempt === 'over', { pollMs: againMs }, { signal })
    .catch((error: unknown) => {
      if (!signal.aborted)
        unknown = `could not query Temporal for the status of the switchover: ${messageOf(error)}`;
    })
    .then(end);
  try {
    await withToken({ ...ctx, signal }, (inPlace) => settlePrimary(deps, input, inPlace, attemptMs, journal));
    return reportOf(journal);
  } catch (error) {
    // What was done until then is told in any case.
    const why = signal.aborted ? unknown : messageOf(error);
    return { ...reportOf(journal), ...(why !== undefined && { waiting: deps.secrets.redact(why) }) };
  } finally {
    end();
    await watching;
  }
}
