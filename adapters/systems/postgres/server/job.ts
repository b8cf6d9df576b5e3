import { createHash } from 'node:crypto';
import {
  type EffectContext,
  messageOf,
  type NodeHost,
  RollgateError,
  type ToolResult,
} from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { poll } from '../../../util/poll.js';

/*
 * Runs shell scripts on a node's host, either in the foreground or as background jobs that outlive the
 * worker. job.sh starts (`begin`), polls (`look`) or terminates (`end`) the job in a directory, and reports
 * a state:
 *
 *   runs      This job is running, so `runJob` polls it.
 *   a number  This job has finished with that exit code, and `stdout` is its output.
 *   other     A job with another ID is running, and `stdout` is its command line.
 *   none      No job is running, and this job has left no exit code.
 */

const controlScript = loadScript(import.meta.url, './job.sh');

/** The parts of a host that scripts and jobs need. */
export interface JobHost {
  readonly node: Pick<NodeHost['node'], 'id'>;
  readonly exec: NodeHost['exec'];
  readonly lock: Pick<NodeHost['lock'], 'claim'>;
}

/** A POSIX shell script that runs as the PostgreSQL system user. */
export interface Script {
  readonly script: string;
  /** The positional parameters. Every user of the host can read them, so pass secrets in `env`. */
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** A script that the worker waits for in the foreground. */
export interface ShortScript extends Script {
  readonly input?: string;
  readonly timeoutMs?: number;
}

/**
 * A script that may run for days. It starts in `/`, and must be safe to repeat after completion or
 * interruption. A server that it starts in a separate session, as `pg_ctl` does, outlives the job and must
 * close the job's lock with `8>&-`.
 */
export interface Job extends Script {
  /**
   * The absolute path of a dedicated directory, which exists only as long as the job. Its parent must exist.
   * Only one job runs there at a time.
   */
  readonly directory: string;
  /**
   * The arguments alone distinguish this job from all others in its directory. If the same run has started it with
   * another release's script, it is awaited instead of restarted. Keep the arguments of such a job stable.
   */
  readonly isIdentifiedByArgs?: boolean;
  /** Waits for the result on the host, which occupies a shell but adds no polling delay. */
  readonly isUrgent?: boolean;
}

/** @throws HOST_UNKNOWN */
export const runScript = (
  host: JobHost,
  { script, args, env = {}, input = '', timeoutMs = 40_000 }: ShortScript,
  ctx: EffectContext,
): Promise<ToolResult> =>
  host.exec.run(
    { artifact: '/bin', executable: 'sh', args: ['-uc', script, 'rollgate', ...args], env, input, timeoutMs },
    ctx,
  );

/**
 * Runs a job to completion. The job survives the worker, and the next attempt waits for it or collects its
 * result. Canceling the activity terminates it.
 *
 * A job's ID is a hash of the run ID, the script and the arguments. A running job with another ID is
 * terminated first, and the result of a finished one is discarded. A worker upgrade that changes the script
 * therefore has the same effect as a crash of the job, from which every script must be able to resume. See
 * {@link Job.isIdentifiedByArgs}.
 * @returns The exit code, the standard output and the end of the error output.
 * @throws EFFECT_OVERTAKEN if a newer attempt has superseded this one.
 * @throws HOST_UNKNOWN if the job cannot be controlled or has disappeared, such as after a reboot.
 */
export async function runJob(host: JobHost, job: Job, ctx: EffectContext): Promise<ToolResult> {
  const { directory, script, args, env, isUrgent } = job;
  const idOf = (text: string): string =>
    createHash('sha256')
      .update(JSON.stringify([ctx.runId, text, args]))
      .digest('hex');
  const begin = () => controlJob(host, ['begin', directory, idOf(script), script, ...args], ctx, env);
  const awaitResult = (text: string) =>
    poll(
      () => controlJob(host, ['look', directory, idOf(text), ...(isUrgent ? ['1'] : [])], ctx),
      ({ state }) => state !== 'runs',
      { pollMs: isUrgent ? 10 : 2000, soon: true, details: () => ({ node: host.node.id, job: directory }) },
      ctx,
    );
  try {
    await host.lock.claim(ctx);
    let status = await begin();
    // The hash of the other job's script matches its ID only if the run and the arguments are the same.
    if (status.state === 'other' && job.isIdentifiedByArgs)
      status = await awaitResult(scriptOf(status.stdout));
    if (status.state === 'other' || status.state === 'none') {
      await endJob(host, directory, ctx);
      status = await begin();
    }
    if (status.state === 'runs') status = await awaitResult(script);
    await endJob(host, directory, ctx);
    if (/^\d+$/.test(status.state))
      return { code: Number(status.state), stdout: status.stdout, stderr: status.stderr };
    throw new RollgateError(
      'HOST_UNKNOWN',
      `the background job in ${directory} on ${host.node.id} ended without an exit code`,
      'Check whether the host rebooted or its disk is full. A retry restarts the job.',
    );
  } catch (error) {
    // The cleanup needs a new signal, because the activity's is already aborted.
    if (isCanceled(ctx)) await endJob(host, directory, { ...ctx, signal: new AbortController().signal });
    ctx.signal.throwIfAborted();
    throw error;
  }
}

/** In every release, the command line of a job is `sh -c WRAPPER rollgate DIRECTORY SCRIPT ARGUMENT...`. */
const scriptOf = (commandLine: string): string => commandLine.split('\0')[5] ?? '';

/**
 * Terminates any job in the directory and removes its files. This is idempotent.
 * @throws EFFECT_OVERTAKEN, HOST_UNKNOWN
 */
export async function endJob(host: JobHost, directory: string, ctx: EffectContext): Promise<void> {
  await host.lock.claim(ctx);
  await controlJob(host, ['end', directory, ''], ctx);
}

/**
 * The values of Temporal's `CancelReason` after which another attempt follows, so the job must keep running.
 */
const retriedReasons = ['WORKER_SHUTDOWN', 'TIMED_OUT', 'NOT_FOUND', 'PAUSED', 'RESET'];

const isCanceled = ({ signal }: EffectContext): boolean =>
  signal.aborted && !retriedReasons.includes(messageOf(signal.reason));

async function controlJob(
  host: JobHost,
  args: readonly [verb: string, directory: string, ...string[]],
  ctx: EffectContext,
  env: Script['env'] = {},
) {
  const { code, stdout, stderr } = await runScript(host, { script: controlScript, args, env }, ctx);
  const end = stdout.indexOf('\n');
  if (code === 0) return { state: stdout.slice(0, end), stdout: stdout.slice(end + 1), stderr };
  throw new RollgateError(
    'HOST_UNKNOWN',
    `could not control the background job in ${args[1]} on ${host.node.id} (operation "${args[0]}", exit code ${code}): ${stderr.trim()}`,
    'Make sure that the PostgreSQL system user can create the job directory and run flock and setsid, then retry.',
  );
}
