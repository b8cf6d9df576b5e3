import { basename } from 'node:path';
import { type HostStatus, type LaunchSpec, messageOf, RollgateError } from '../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { taggedValues } from '../../../shell/output.js';
import type { ScriptResult } from '../../../shell/shell.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import {
  parseProcStat,
  type ProcessIdentity,
  restartedExternally,
  stillRunning,
  type StopOptions,
  stopTimedOut,
} from '../../process.js';
import { lastStopTime, parseJournal } from '../../records/journal.js';
import { requireStartable } from '../../records/mode-file.js';
import { loginClaimPrelude, statePaths, applyChange, loginClaimArgs, requireLatest } from '../data-files.js';
import type { InstalledNode } from '../node.js';
import { readMode } from '../mode.js';
import { isStarting, serviceObstacles, succeeds } from '../service-checks.js';
import { requireSuccess, unknownHost } from '../errors.js';
import type { Script } from './service.js';

/*
 * Finds, stops and starts the server process on an installed host. How the server is stopped depends on its
 * service (`host.manager`) and on `launch.supervisor`, a process such as Patroni between the two:
 *
 *   supervisor        service                 stop the service   signal the server
 *   none              systemd, `Restart=no`   no                 yes
 *   none              systemd, otherwise      yes                yes
 *   none              custom commands         yes                no (`stopTerminates`)
 *   `active`          any                     yes                no
 *   `idle` (paused)   any                     no                 yes
 *
 * The `token` of a process is `BOOT_ID/START_TICKS`, which distinguishes processes with the same PID. It is
 * unrelated to the fencing token, which stops a superseded worker from changing the node.
 *
 * `manager.startDelayMs` is 0 for systemd and positive for custom commands. `applyChange` runs a script after
 * the fencing check. `append_journal` records the start or stop, to distinguish it later from a crash.
 */

const describeProcess = loadScript(import.meta.url, './describe-process.sh');
const byPidFile = loadScript(import.meta.url, './by-pid-file.sh');
const lastStop = loadScript(import.meta.url, './last-stop.sh');
const noDataDirCode = 44;

/**
 * Returns the server process, or undefined if it is stopped.
 * @throws HOST_UNKNOWN if that cannot be determined.
 */
async function locate(host: InstalledNode, launch: LaunchSpec): Promise<ProcessIdentity | undefined> {
  const { pidFile } = launch;
  const { printPid } = host.manager;
  const result =
    pidFile === undefined
      ? await host.asLogin(`pid=$(${printPid.text}) || exit 1\n${describeProcess}`, printPid.args)
      : await host.asOwner(byPidFile, [host.dataDir, pidFile]);
  if (pidFile !== undefined && result.code === noDataDirCode) {
    await requireIdle(host, launch);
    return undefined;
  }
  const { stdout } = requireSuccess(host, 'look up the server process', result);
  return parseProcess(host, launch, stdout.toString());
}

/** Returns the ID of the service's main process, or 0 if it has none. */
export const servicePid = async ({ manager: { name, printPid }, query }: InstalledNode): Promise<number> =>
  Number(await query(`get the process ID of service ${name}`, printPid.text, printPid.args));

/** Requires that a node without a data directory has no running service, in case `host.dataDir` is wrong. */
async function requireIdle(host: InstalledNode, { supervisor }: LaunchSpec): Promise<void> {
  if ((await servicePid(host)) === 0) return;
  // On a joining node, the supervisor runs before it creates the data directory.
  const mode = supervisor && (await readMode(host))?.mode;
  // These two modes mean that a run is still adding the node to the cluster.
  if (mode === 'preparing' || mode === 'seeded') return;
  throw unknownHost(
    host.node,
    `service ${host.manager.name} is running, but data directory ${host.dataDir} does not exist`,
  );
}

function parseProcess(host: InstalledNode, launch: LaunchSpec, output: string): ProcessIdentity | undefined {
  const field = (key: string): string | undefined => taggedValues(output, key).at(-1);
  const stat = field('stat');
  if (stat === undefined) return undefined;
  const pid = Number(field('pid'));
  const [bootTime = '', bootId = ''] = (field('boot') ?? '').split(' ');
  const server = parseProcStat(pid, stat, bootTime, bootId);
  // A PID from the service is current. A PID file can be stale, so its process must also run the expected
  // binary in the data directory.
  if (!server || launch.pidFile === undefined) return server;
  const exe = basename((field('exe') ?? '').replace(/ \(deleted\)$/, ''));
  if (exe !== '' && exe !== basename(launch.executable)) return undefined;
  if (field('cwd') === field('data')) return server;
  throw unknownHost(
    host.node,
    `${launch.pidFile} refers to process ${pid}, which does not appear to use data directory ${host.dataDir}`,
  );
}

/** Returns true if rollgate stopped the server and nothing has started it since. */
async function wasStoppedByRollgate(host: InstalledNode, launch: LaunchSpec): Promise<boolean> {
  // The server writes this file at every start. If the system has none, `-` names a file that does not exist.
  const startFile = `${host.dataDir}/${launch.startFile ?? '-'}`;
  const args = [statePaths(host).journal, startFile];
  const output = await host.queryAsOwner('read the .rollgate-journal file', lastStop, args);
  const [last] = taggedValues(output, 'last');
  const stoppedAt = last ? lastStopTime(parseJournal(`${last}\n`)) : undefined;
  return stoppedAt !== undefined && Number(taggedValues(output, 'started')[0] ?? '') * 1000 <= stoppedAt;
}

/** Reports whether the server is running. `ours` is true if rollgate stopped it. */
export async function readStatus(host: InstalledNode, launch: LaunchSpec): Promise<HostStatus> {
  const [server, ours] = await Promise.all([locate(host, launch), wasStoppedByRollgate(host, launch)]);
  if (!server) return { kind: 'stopped', ours };
  return { kind: 'running', pid: server.pid, startedAt: server.startedAt.toISOString() };
}

/** @throws HOST_UNKNOWN if the server is running. `action` completes the message "cannot ...". */
export async function requireStopped(host: InstalledNode, launch: LaunchSpec, action: string): Promise<void> {
  const server = await locate(host, launch);
  if (server) throw unknownHost(host.node, stillRunning(action, server.pid));
}

/**
 * Process lookups are expensive, so they are limited to this interval if `enough` can end the wait sooner.
 */
const locateMs = 100;

/**
 * Stops the server. If the service would restart it, the service is stopped first. The process is then
 * signaled directly, which is faster, unless stopping the service already terminates it. The function waits
 * until the process exits or `enough` returns true.
 */
export async function stopNode(
  host: InstalledNode,
  launch: LaunchSpec,
  { timeoutMs, pollMs, enough }: StopOptions,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  const target = (await locate(host, launch)) ?? (await stopCrashLoop(host, launch, timeoutMs));
  if (!target) return;
  const { manager } = host;
  const detail = { signal: launch.stopSignal, pid: target.pid, process: target.token };
  const runStopStep = (script: string, args: readonly string[]) =>
    applyChange(host, { action: 'stop', detail }, script, args);
  const journalScript = 'append_journal "$line" || exit';
  // An active supervisor shuts the server down when its own service stops.
  const stopTerminates =
    launch.supervisor === undefined ? manager.stopTerminates : launch.supervisor === 'active';
  const stopsService =
    launch.supervisor === undefined ? await succeeds(host, manager.hasAutoRestart) : stopTerminates;
  // Write the journal first, so that an interrupted stop is still attributed to rollgate.
  if (stopsService) await runStopStep(journalScript, []);
  const failures: RollgateError[] = [];
  const stopFailed = (reason: string) => unknownHost(host.node, `could not stop the service: ${reason}`);
  // The stop command can block until the server exits, so it runs concurrently with the polling below.
  const stopping = stopsService
    ? runGuarded(host, manager.stop, timeoutMs).then(
        ({ code, stdout, stderr }) => {
          const output = `${stdout.toString().trim()} ${stderr}`.trim();
          if (code !== 0) failures.push(stopFailed(output || `exit code ${code}`));
        },
        (error: unknown) => {
          failures.push(error instanceof RollgateError ? error : stopFailed(messageOf(error)));
        },
      )
    : undefined;
  if (!stopTerminates) {
    await stopping;
    if (failures[0]) throw failures[0];
    // Field 20 after the command name is the start time. Comparing it avoids signaling a reused process ID.
    const startTicks = target.token.split('/')[1] ?? '';
    const signalScript = `[ "$(sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20)" != "$3" ] || kill -s "$2" "$1"`;
    await runStopStep(stopsService ? signalScript : `${journalScript}\n${signalScript}`, [
      String(target.pid),
      launch.stopSignal.replace('SIG', ''),
      startTicks,
    ]);
  }
  const request = stopTerminates ? 'the service stop request' : launch.stopSignal;
  const intervalMs = enough ? locateMs : 0;
  let nextLookupAt = performance.now() + intervalMs;
  const hasStopped = async (): Promise<boolean> => {
    if ((await enough?.()) === true) return true;
    if (performance.now() < nextLookupAt) return false;
    // A failed stop command matters only if the process is still running afterward.
    const [failure] = failures;
    const current = await locate(host, launch);
    if (!current) {
      // Wait for the stop command, which could otherwise stop the next server that starts.
      await stopping;
      return true;
    }
    if (current.token !== target.token) throw unknownHost(host.node, restartedExternally(target, current));
    if (failure) throw failure;
    if (performance.now() >= deadline) throw stopTimedOut(host.node, target.pid, timeoutMs, request);
    host.ctx.heartbeat({ node: host.node, waitingFor: 'stop', pid: target.pid });
    nextLookupAt = performance.now() + intervalMs;
    return false;
  };
  await waitUntil(hasStopped, { pollMs }, { signal: host.ctx.signal });
}

/**
 * Stops the service of a server that is in a crash loop, and therefore usually has no process.
 * @returns The process that the service has started in the meantime, if any.
 */
async function stopCrashLoop(
  host: InstalledNode,
  launch: LaunchSpec,
  timeoutMs: number,
): Promise<ProcessIdentity | undefined> {
  // This applies only if the server is located through the service's main process.
  if (launch.pidFile !== undefined || launch.supervisor !== undefined) return undefined;
  const { isActive, stop } = host.manager;
  if (!(await succeeds(host, isActive))) return undefined;
  requireSuccess(host, 'stop the service', await runGuarded(host, stop, timeoutMs));
  return locate(host, launch);
}

/**
 * Runs a script as the SSH user after checking the fencing token.
 * @throws EFFECT_OVERTAKEN
 */
export async function runGuarded(
  host: InstalledNode,
  { text, args }: Script,
  timeoutMs: number,
): Promise<ScriptResult> {
  const allArgs = [...loginClaimArgs(host), ...args];
  return requireLatest(host, await host.asLogin(`${loginClaimPrelude}\n${text}`, allArgs, timeoutMs));
}

/** A service can run lengthy preparation steps before it starts the server. */
const startTimeoutMs = 60_000;
const pollMs = 20;

/**
 * Rejects a server outside its supervisor. A package installation may have started another unit on the data.
 */
async function requireSupervised(host: InstalledNode, launch: LaunchSpec): Promise<void> {
  if (launch.supervisor !== 'active') return;
  const [obstacle] = await serviceObstacles(host, launch);
  if (obstacle && !(await isStarting(host)))
    throw unknownHost(
      host.node,
      `the server was started outside its configured service (${obstacle.message})`,
    );
}

/** The time that a server may need to write its PID file. */
const pidFileDelayMs = 5000;

/** Detects a unit with `Type=simple`, which counts as started before the server has written its PID file. */
async function hasProcess({ manager, asLogin }: InstalledNode): Promise<boolean> {
  if (manager.startDelayMs > 0) return false;
  const { stdout } = await asLogin(manager.printPid.text, manager.printPid.args);
  return Number(stdout.toString('utf8')) > 0;
}

/**
 * Starts the service unless the server is running, and polls until the process appears. An attempt has failed
 * when the service is no longer starting and the grace periods have passed. The start is repeated once if it
 * may have overlapped with an earlier start or stop.
 * @throws HOST_START_FAILED
 */
export async function startNode(host: InstalledNode, launch: LaunchSpec): Promise<void> {
  if (await locate(host, launch)) return requireSupervised(host, launch);
  // Reject a node whose mode file shows that a run is still building its data directory.
  requireStartable(host, await readMode(host));
  const { manager } = host;
  // systemd merges this start into one in progress, which may fail for a cause that has since been fixed.
  const wasStarting = await succeeds(host, manager.isActive);
  let attempt = await runGuarded(host, manager.start, startTimeoutMs);
  const deadline = performance.now() + startTimeoutMs;
  const pidFileDeadline = performance.now() + pidFileDelayMs;
  const graceMs = launch.supervisor === undefined ? manager.startDelayMs : startTimeoutMs;
  let graceDeadline = attempt.code === 0 ? performance.now() + graceMs : 0;
  let canRetry =
    launch.supervisor === undefined && (manager.startDelayMs > 0 || wasStarting) && attempt.code === 0;
  for (;;) {
    const server = await locate(host, launch);
    if (server) {
      const detail = { pid: server.pid, process: server.token };
      await applyChange(host, { action: 'start', detail }, 'append_journal "$line"', []);
      return;
    }
    const starting = await isStarting(host);
    // The final lookup catches a server that appeared while the service was being queried.
    const hasFailed =
      !starting &&
      performance.now() >= graceDeadline &&
      !(performance.now() < pidFileDeadline && (await hasProcess(host))) &&
      !(await locate(host, launch));
    if (hasFailed && canRetry) {
      // A custom start command may also have mistaken the exiting process for a running server.
      canRetry = false;
      attempt = await runGuarded(host, manager.start, startTimeoutMs);
      graceDeadline = performance.now() + graceMs;
    } else if (hasFailed || performance.now() >= deadline) break;
    await sleep(pollMs, host.ctx.signal);
  }
  const diagnostics = await host.asLogin(manager.diagnostics.text, manager.diagnostics.args);
  const output = [attempt.stdout.toString(), attempt.stderr, diagnostics.stdout.toString()].map((w) =>
    w.trim(),
  );
  throw new RollgateError(
    'HOST_START_FAILED',
    `node ${host.node}: no server process is running after starting ${manager.name}. Last output:\n${output.filter((w) => w !== '').join('\n')}`,
    `Check the server log on the host and, with systemd, the journal (sudo journalctl -u UNIT), which rollgate may not be able to read. Fix the problem and retry, or roll back.`,
  );
}
