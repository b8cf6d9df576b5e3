import { duration } from '../../../core/format.js';
import { type EffectContext, messageOf, type NodeHost, RollgateError } from '../../../core/index.js';
import type { HostFacts, JobState } from '../../../core/ports/node/tasks.js';
import { pollInActivity } from '../../effect.js';

/* These waits continue while the host is unreachable. */

/** A unit that hangs keeps systemd in its startup phase indefinitely, so that phase is awaited only for this long. */
const bootPhaseMs = 120_000;

/** The reason why {@link retryUntil} must keep waiting. */
export class NotYet extends Error {}

/** Repeats `attempt` while it throws `NotYet` or a transient error. The timeout includes earlier activity attempts. */
export async function retryUntil<T>(
  timeoutMs: number,
  ctx: EffectContext,
  attempt: () => Promise<T>,
  timedOut: (reason: string) => RollgateError,
): Promise<T> {
  const tryOnce = async (): Promise<{ value: T } | { waitingFor: string }> => {
    try {
      return { value: await attempt() };
    } catch (error) {
      const isTransient =
        error instanceof RollgateError && error.retryable && error.code !== 'EFFECT_OVERTAKEN';
      if (error instanceof NotYet || isTransient) return { waitingFor: messageOf(error) };
      throw error;
    }
  };
  const options = { timeoutMs: timeoutMs - (ctx.spentMs ?? 0), pollMs: 500 };
  const result = await pollInActivity(tryOnce, (last) => 'value' in last, options, ctx);
  if ('value' in result) return result.value;
  throw timedOut(result.waitingFor);
}

/** Waits until the host has booted and passes `check`. Returns `undefined` if it supports only commands. */
export function awaitHost(
  { node, tasks }: NodeHost,
  timeoutMs: number,
  ctx: EffectContext,
  check?: (facts: HostFacts) => Promise<void> | void,
): Promise<HostFacts | undefined> {
  let bootingSince: number | undefined;
  const attempt = async (): Promise<HostFacts | undefined> => {
    const facts = await tasks.inspect?.(ctx);
    if (!facts) return undefined;
    if (facts.phase === 'stopping') throw new NotYet('the host is shutting down');
    await check?.(facts);
    bootingSince ??= performance.now();
    if (facts.phase === 'booting' && performance.now() - bootingSince < Math.min(bootPhaseMs, timeoutMs / 2))
      throw new NotYet('the host is still booting');
    return facts;
  };
  return retryUntil(
    timeoutMs,
    ctx,
    attempt,
    (reason) =>
      new RollgateError(
        'HOST_NOT_READY',
        `the host of ${node.id} did not come back within ${duration(timeoutMs)}: ${reason}`,
        'Check the console of the host, and retry the step when the host is up. The run changes no other host until then.',
      ),
  );
}

type StartedJob = Exclude<JobState, { kind: 'absent' }>;

export const describeOutput = (job: StartedJob | undefined): string =>
  job?.output ? `. Last lines of ${job.log}:\n${job.output}` : '';

/** Waits for a job to end. If the job does not exist, calls `start` or else returns `undefined`. */
export function awaitJob(
  { node, tasks }: NodeHost,
  id: string,
  name: string,
  timeoutMs: number,
  ctx: EffectContext,
  start?: () => Promise<void>,
): Promise<StartedJob | undefined> {
  const attempt = async (): Promise<StartedJob | undefined> => {
    let state = await tasks.jobState(id, ctx);
    if (state.kind === 'absent' && start) {
      await start();
      state = await tasks.jobState(id, ctx);
    }
    if (state.kind === 'running') throw new NotYet(`it is still running${describeOutput(state)}`);
    return state.kind === 'absent' ? undefined : state;
  };
  return retryUntil(
    timeoutMs,
    ctx,
    attempt,
    (reason) =>
      new RollgateError(
        'TASK_TIMED_OUT',
        `the ${name} on the host of ${node.id} did not finish within ${duration(timeoutMs)}: ${reason}`,
        `Retry the step to keep waiting. rollgate does not terminate the ${name}; if it hangs, terminate it on the host first.`,
      ),
  );
}
