import { spawn } from 'node:child_process';
import { constants, existsSync } from 'node:fs';
import { mkdir, open, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { plural } from '../core/format.js';
import {
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  messageOf,
  type ProbeOptions,
  type ProbePlace,
  type ProbeRunner,
  RollgateError,
} from '../core/index.js';
import { errorCode } from '../util/errors.js';
import { poll, type PollContext, waitUntil } from '../util/poll.js';
import { type ProbeLayout, probeLayout, readConfig, textOf, writeConfig, writeLease } from './files.js';
import { assign } from './groups.js';
import { createHistoryChecker } from './history-checker.js';
import type { HistoryChecker } from './history.js';
import { computeLedger } from './ledger.js';
import { readRecord, silentGroups } from './record.js';
import { latestSession, type Session } from './sessions.js';
import { stalledGroups, tryWrites } from './stalls.js';

export interface ProbeRunnerDependencies {
  readonly system: (name: string) => Pick<DataSystem, 'probe'>;
  /** Of artifacts: what the probe of a run keeps is in `<directory>/<run id>/probe/`. */
  readonly directory: string;
  /** Path of the built `probe/main.js`. */
  readonly entry: string;
  /** Modules that it loads. */
  readonly plugins?: readonly string[];
  /** ms since 1970; default: the wall clock. */
  readonly now?: () => number;
  /** How long the probe may live without being asked for again, ms; default 24 hours. */
  readonly leaseMs?: number;
  /** How long `start` waits for the first acknowledged write, ms; default 30 s. */
  readonly readyWithinMs?: number;
  /** For systems whose probe has registers; default: one that checks nothing and says so. */
  readonly history?: HistoryChecker;
}

const pollMs = 50;
/** What a probe may take beyond the timeout of its last write until it is killed, ms. */
const stopGrace = 5000;

/** Runs the probe on the host of the worker. The contracts of {@link ProbeRunner} apply. */
export function createProbeRunner(deps: ProbeRunnerDependencies): ProbeRunner {
  const now = deps.now ?? Date.now;
  const checkHistory = deps.history ?? createHistoryChecker();
  return {
    async start(cluster, runId, options, ctx) {
      const told = (ctx.resumed as Told | undefined)?.place;
      const place = options.place ?? told ?? { host: hostname(), directory: resolve(deps.directory) };
      const layout = layoutAt(place, runId);
      await mkdir(layout.sessions, { recursive: true, mode: 0o700 });
      await writeLease(layout, now() + (deps.leaseMs ?? 86_400_000));
      await rm(layout.stop, { force: true });
      await rm(layout.stopped, { force: true });
      await untilWriting(deps, layout, { cluster, runId, options, place, ctx });
      return place;
    },

    async stop(runId, ctx, place) {
      const layout = layoutAt(place ?? deps, runId);
      if (!(await mark(layout.stopped, String(now())))) return;
      await mark(layout.stop, '');
      await untilGone(layout, ctx);
    },

    stalled: async (runId, place, forMs) => stalledGroups(layoutAt(place, runId), forMs),

    async tryWrites(cluster, timeoutMs, { signal }) {
      const { probe } = deps.system(cluster.system);
      return probe ? tryWrites(probe, cluster, timeoutMs, signal) : [];
    },

    async ledger(cluster, runId, ctx, place) {
      const { probe } = deps.system(cluster.system);
      if (!probe) throw withoutProbe(cluster);
      const layout = layoutAt(place ?? deps, runId);
      const record = await readRecord(layout, now());
      const registers = await probe.registers?.(cluster);
      return computeLedger({
        ...record,
        runId,
        readBack: () => unlessAborted(probe.readBack(cluster, runId), ctx),
        history:
          registers === undefined ? undefined : { registers, check: (history) => checkHistory(history, ctx) },
      });
    },
  };
}

/** What an attempt that died has told of itself. */
interface Told {
  readonly place: ProbePlace;
}

/** @throws PROBE_FAILED when it is on another host */
function layoutAt({ host, directory }: { host?: string; directory: string }, runId: string): ProbeLayout {
  if (host === undefined || host === hostname()) return probeLayout(directory, runId);
  throw new RollgateError(
    'PROBE_FAILED',
    `the write probe for this run was started on another host, ${host}, and its journals are in ${directory} on that host`,
    `Continue the run with a worker on ${host}.`,
  );
}

interface Wanted {
  readonly place: ProbePlace;
  readonly cluster: ClusterSpec;
  readonly runId: string;
  readonly options: ProbeOptions;
  readonly ctx: EffectContext;
}

/** Adopt the living probe or start one, and wait until each group has acknowledged a write of it. */
async function untilWriting(
  deps: ProbeRunnerDependencies,
  layout: ProbeLayout,
  wanted: Wanted,
): Promise<void> {
  const { cluster, runId, options, place, ctx } = wanted;
  const { probe } = deps.system(cluster.system);
  if (!probe) throw withoutProbe(cluster);
  const { interval, timeout, also } = options;
  const readyWithin = deps.readyWithinMs ?? 30_000;
  let launched: LaunchedProbe | undefined;
  const ensureRunning = async (): Promise<Session | undefined> => {
    ctx.signal.throwIfAborted();
    const session = await latestSession(layout);
    if (session?.state === 'elsewhere') throw livesElsewhere(session);
    const alive = session?.state === 'alive' && session.beat?.stage !== 'ended';
    const ended = launched?.ended();
    if (!alive && ended !== undefined) throw await failed(layout, ended);
    if (session?.state !== 'alive' && !launched) {
      // Journals that are there go on as they were begun, whichever release began them.
      const { writers, groups } = existsSync(layout.config)
        ? await readConfig(layout)
        : assign(probe, cluster, options.writers);
      await writeConfig(layout, { cluster, also, runId, writers, groups, interval, timeout });
      launched = await launchProbe(deps, layout);
    }
    return session;
  };
  const details = (session?: Session): unknown => ({ probe: session?.beat?.stage ?? 'starting', place });
  const last = await poll(
    ensureRunning,
    isWriting,
    { pollMs, timeoutMs: readyWithin, details },
    heartbeatOnly(ctx),
  );
  if (isWriting(last)) return;
  const silent = last?.beat ? await silentGroups(layout, last.session) : [];
  const where = silent.length === 0 ? '' : ` by ${plural(silent.length, 'shard')} ${silent.join(', ')}`;
  throw await failed(layout, `no write was acknowledged${where} within ${readyWithin} ms`);
}

const isWriting = (session?: Session): boolean =>
  session?.state === 'alive' && session.beat?.stage === 'works';

/** Each check tests the signal itself, so that cancellation throws the signal's reason instead of an AbortError. */
const heartbeatOnly = (ctx: EffectContext): PollContext => ({
  heartbeat: (details) => ctx.heartbeat(details),
});

async function untilGone(layout: ProbeLayout, ctx: EffectContext): Promise<void> {
  const startedAt = performance.now();
  const tryStop = async (): Promise<boolean> => {
    ctx.signal.throwIfAborted();
    const session = await latestSession(layout);
    if (!session || session.state === 'gone') return true;
    const isOverdue = performance.now() - startedAt > stopGrace + session.timeout;
    if (session.state === 'alive') signalProbe(session, isOverdue ? 'SIGKILL' : 'SIGTERM');
    else if (isOverdue) throw livesElsewhere(session);
    return false;
  };
  await waitUntil(tryStop, { pollMs, details: () => ({ probe: 'stopping' }) }, heartbeatOnly(ctx));
}

/** Its journal stays sound either way; a killed probe only leaves its last writes without an outcome. */
function signalProbe({ pid }: Session, signal: 'SIGTERM' | 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    // Gone since it was looked at: the next look tells.
    if (errorCode(error) === 'ESRCH') return;
    throw error;
  }
}

/** Write a file unless it is there. @returns false when there is not even the directory */
async function mark(path: string, content: string): Promise<boolean> {
  try {
    await writeFile(path, content, { flag: 'wx', mode: 0o600 });
    return true;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false;
    if (errorCode(error) === 'EEXIST') return true;
    throw error;
  }
}

async function* unlessAborted<T>(items: AsyncIterable<T>, ctx: EffectContext): AsyncGenerator<T> {
  for await (const item of items) {
    ctx.signal.throwIfAborted();
    yield item;
  }
}

const failed = async (layout: ProbeLayout, seen: string): Promise<RollgateError> =>
  new RollgateError(
    'PROBE_FAILED',
    `the probe could not start writing: ${seen}\n${await lastLines(layout)}`,
    `Check ${layout.log}, and verify that the cluster accepts writes from the worker host.`,
  );

const livesElsewhere = ({ pid, host }: Session): RollgateError =>
  new RollgateError(
    'PROBE_FAILED',
    `the write probe is running on ${host} (PID ${pid}), where this worker cannot control it`,
    `Continue the run with a worker on ${host}, or stop the probe process on that host.`,
  );

const withoutProbe = (cluster: ClusterSpec): RollgateError =>
  new RollgateError(
    'PROBE_FAILED',
    `system ${cluster.system} does not support the write probe`,
    'Set spec.probe.enabled to false. The run will not measure write downtime or detect lost writes.',
  );

interface LaunchedProbe {
  /** How it ended; `undefined` as long as it runs. */
  readonly ended: () => string | undefined;
}

/**
 * Start the probe as a session of its own, so that it outlives the worker. It gets the environment of the worker,
 * because the references to secrets in it must resolve as they do there.
 */
async function launchProbe(
  { entry, plugins = [] }: ProbeRunnerDependencies,
  layout: ProbeLayout,
): Promise<LaunchedProbe> {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW;
  const log = await open(layout.log, flags, 0o600);
  try {
    let ended: string | undefined;
    const child = spawn(process.execPath, [entry, layout.config, ...plugins], {
      detached: true,
      stdio: ['ignore', log.fd, log.fd],
    });
    child.once('error', (error) => {
      ended = `could not execute the probe process: ${messageOf(error)}`;
    });
    child.once('exit', (code, signal) => {
      ended = signal
        ? `the probe process was terminated by ${signal}`
        : `the probe process exited with code ${String(code)}`;
    });
    child.unref();
    return { ended: () => ended };
  } finally {
    await log.close();
  }
}

const shownLines = 5;

/** The end of the probe's log, for an error message. */
async function lastLines(layout: ProbeLayout): Promise<string> {
  const text = (await textOf(layout.log)) ?? '';
  return text.trimEnd().split('\n').slice(-shownLines).join('\n');
}
