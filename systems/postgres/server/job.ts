import { createHash } from 'node:crypto';
import {
  type EffectContext,
  messageOf,
  type NodeHost,
  RollgateError,
  type ToolResult,
} from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { poll } from '../../../util/poll.js';

const control = program(import.meta.url, './job.sh');

/** For a POSIX shell on the machine of a node, as the node's user. */
export interface Script {
  readonly script: string;
  /** `$1`, `$2` ... Every user of the machine can read them: a secret belongs in `env`. */
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** A script that the worker waits for in the foreground. */
export interface ShortScript extends Script {
  readonly input?: string;
  readonly timeoutMs?: number;
}

/**
 * A script that may take days. It works in `/`, and may be run again after it has ended or was cut off. A server that it starts
 * in a session of its own, as pg_ctl does, is not ended with it and must not get its lock: `8>&-`.
 */
export interface Job extends Script {
  /** Absolute, and for nothing else: it is there as long as the job, in a directory that is. One job runs there at a time. */
  readonly directory: string;
  /**
   * The arguments alone distinguish this job from all others in its directory. If the same run has started it with
   * another release's script, it is awaited instead of restarted. Keep the arguments of such a job stable.
   */
  readonly isIdentifiedByArgs?: boolean;
}

/** Run a short script to its end. @throws HOST_UNKNOWN */
export const runScript = (
  host: NodeHost,
  { script, args, env = {}, input = '', timeoutMs = 40_000 }: ShortScript,
  ctx: EffectContext,
): Promise<ToolResult> =>
  host.exec.run(
    { artifact: '/bin', executable: 'sh', args: ['-c', script, 'rollgate', ...args], env, input, timeoutMs },
    ctx,
  );

/**
 * Runs a job to completion. The job survives the worker, and the next attempt waits for it or collects its result.
 * Canceling the activity terminates it.
 *
 * A job's ID is a hash of the run ID, the script and the arguments. A running job with another ID is terminated first,
 * and the result of a finished one is discarded. A worker upgrade that changes the script therefore has the same effect
 * as a crash of the job, from which every script must be able to resume. See {@link Job.isIdentifiedByArgs}.
 * @returns its exit code, its output, and the end of its errors
 * @throws EFFECT_OVERTAKEN; HOST_UNKNOWN, also when it has vanished, as with a restart of the machine
 */
export async function runJob(host: NodeHost, job: Job, ctx: EffectContext): Promise<ToolResult> {
  const { directory, script, args, env } = job;
  const idOf = (text: string): string =>
    createHash('sha256')
      .update(JSON.stringify([ctx.runId, text, args]))
      .digest('hex');
  const begin = () => ask(host, ['begin', directory, idOf(script), script, ...args], ctx, env);
  const awaitResult = (text: string) =>
    poll(
      () => ask(host, ['look', directory, idOf(text)], ctx),
      ({ state }) => state !== 'runs',
      { pollMs: 2000, soon: true, details: () => ({ node: host.node.id, job: directory }) },
      ctx,
    );
  try {
    await host.lock.claim(ctx);
    let seen = await begin();
    // The hash of the other job's script matches its ID only if the run and the arguments are the same.
    if (seen.state === 'other' && job.isIdentifiedByArgs) seen = await awaitResult(scriptOf(seen.stdout));
    if (seen.state === 'other' || seen.state === 'none') {
      await endJob(host, directory, ctx);
      seen = await begin();
    }
    if (seen.state === 'runs') seen = await awaitResult(script);
    await endJob(host, directory, ctx);
    if (/^\d+$/.test(seen.state))
      return { code: Number(seen.state), stdout: seen.stdout, stderr: seen.stderr };
    throw new RollgateError(
      'HOST_UNKNOWN',
      `the background job in ${directory} on ${host.node.id} ended without an exit code`,
      'Check whether the host rebooted or its disk is full. A retry restarts the job.',
    );
  } catch (error) {
    if (isCalledOff(ctx)) await endJob(host, directory, { ...ctx, signal: new AbortController().signal });
    ctx.signal.throwIfAborted();
    throw error;
  }
}

/** In every release, the command line of a job is `sh -c WRAPPER rollgate DIRECTORY SCRIPT ARGUMENT...`. */
const scriptOf = (commandLine: string): string => commandLine.split('\0')[5] ?? '';

/** End whichever job runs there, with its processes, and forget it. Idempotent. @throws EFFECT_OVERTAKEN, HOST_UNKNOWN */
export async function endJob(host: NodeHost, directory: string, ctx: EffectContext): Promise<void> {
  await host.lock.claim(ctx);
  await ask(host, ['end', directory, ''], ctx);
}

/** Temporal's reasons for ending an attempt that another one follows: `CancelReason` of @temporalio/worker. */
const handedOn = ['WORKER_SHUTDOWN', 'TIMED_OUT', 'NOT_FOUND', 'PAUSED', 'RESET'];

const isCalledOff = ({ signal }: EffectContext): boolean =>
  signal.aborted && !handedOn.includes(messageOf(signal.reason));

async function ask(
  host: NodeHost,
  args: readonly [verb: string, directory: string, ...string[]],
  ctx: EffectContext,
  env: Script['env'] = {},
) {
  const { code, stdout, stderr } = await runScript(host, { script: control, args, env }, ctx);
  const end = stdout.indexOf('\n');
  if (code === 0) return { state: stdout.slice(0, end), stdout: stdout.slice(end + 1), stderr };
  throw new RollgateError(
    'HOST_UNKNOWN',
    `could not control the background job in ${args[1]} on ${host.node.id} (operation "${args[0]}", exit code ${code}): ${stderr.trim()}`,
    'Make sure that the PostgreSQL system user can create the job directory and run flock and setsid, then retry.',
  );
}
