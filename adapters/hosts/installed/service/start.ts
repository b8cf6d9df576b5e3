import { type LaunchSpec, RollgateError } from '../../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { requireStartable } from '../../records/mode-file.js';
import { applyChange, runFenced } from '../data-files.js';
import { requireSuccess, unknownHost } from '../errors.js';
import { readMode } from '../mode.js';
import type { InstalledNode } from '../node.js';
import { isStarting, serviceObstacles, succeeds } from '../service-checks.js';
import { findServer } from './process.js';

/** A service can run lengthy preparation steps before it starts the server. */
const startTimeoutMs = 60_000;
const pollMs = 20;

/** A package installation may have started another unit on the data. */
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
async function unitHasProcess({ service, manager, asLogin }: InstalledNode): Promise<boolean> {
  if (service.kind === 'command') return false;
  const { stdout } = await asLogin(manager.printPid.text, manager.printPid.args);
  return Number(stdout.toString('utf8')) > 0;
}

/** Starts only the service, because an idle supervisor does not start its server. */
async function startSupervisor(host: InstalledNode): Promise<void> {
  const { start, name } = host.manager;
  requireSuccess(host, `start ${name}`, await runFenced(host, start, startTimeoutMs));
}

/**
 * Starts the service unless the server is running, and polls until the process appears. An attempt has failed
 * when the service is no longer starting and the grace periods have passed. The start is repeated once if it
 * may have overlapped with an earlier start or stop.
 * @throws HOST_START_FAILED
 */
export async function startNode(host: InstalledNode, launch: LaunchSpec): Promise<void> {
  if (launch.supervisor === 'idle') return startSupervisor(host);
  if (await findServer(host, launch)) return requireSupervised(host, launch);
  requireStartable(host, await readMode(host));
  const { manager } = host;
  // systemd merges this start into one in progress, which may fail for a cause that has since been fixed.
  const wasStarting = await succeeds(host, manager.isActive);
  let attempt = await runFenced(host, manager.start, startTimeoutMs);
  const deadline = performance.now() + startTimeoutMs;
  const pidFileDeadline = performance.now() + pidFileDelayMs;
  // A supervisor's service counts as started before the supervisor starts the server.
  const graceMs = launch.supervisor === undefined ? manager.startDelayMs : startTimeoutMs;
  let graceDeadline = attempt.code === 0 ? performance.now() + graceMs : 0;
  const mayOverlap = host.service.kind === 'command' || wasStarting;
  let canRetry = launch.supervisor === undefined && mayOverlap && attempt.code === 0;
  for (;;) {
    const server = await findServer(host, launch);
    if (server) {
      const detail = { pid: server.pid, process: server.token };
      await applyChange(host, { action: 'start', detail }, 'record_change', []);
      return;
    }
    const starting = await isStarting(host);
    // The final lookup catches a server that appeared while the service was being queried.
    const hasFailed =
      !starting &&
      performance.now() >= graceDeadline &&
      !(performance.now() < pidFileDeadline && (await unitHasProcess(host))) &&
      !(await findServer(host, launch));
    if (hasFailed && canRetry) {
      // A custom start command may also have mistaken the exiting process for a running server.
      canRetry = false;
      attempt = await runFenced(host, manager.start, startTimeoutMs);
      graceDeadline = performance.now() + graceMs;
    } else if (hasFailed || performance.now() >= deadline) break;
    await sleep(pollMs, host.ctx.signal);
  }
  const diagnostics = await host.asLogin(manager.diagnostics.text, manager.diagnostics.args);
  const outputs = [attempt.stdout, attempt.stderr, diagnostics.stdout].map((text) => text.toString().trim());
  throw new RollgateError(
    'HOST_START_FAILED',
    `node ${host.node}: no server process is running after starting ${manager.name}. Last output:\n${outputs.filter(Boolean).join('\n')}`,
    `Check the server log on the host and, with systemd, the journal (sudo journalctl -u UNIT), which rollgate may not be able to read. Fix the problem and retry, or roll back.`,
  );
}
