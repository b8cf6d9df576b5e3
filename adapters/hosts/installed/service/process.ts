import { basename } from 'node:path';
import type { HostStatus, LaunchSpec } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { taggedValues } from '../../../shell/output.js';
import { parseProcStat, type ProcessIdentity, stillRunning } from '../../process.js';
import { lastStopTime, parseJournal } from '../../records/journal.js';
import { statePaths } from '../data-files.js';
import type { InstalledNode } from '../node.js';
import { readMode } from '../mode.js';
import { requireSuccess, unknownHost } from '../errors.js';

const describeProcess = loadScript(import.meta.url, './describe-process.sh');
const byPidFile = loadScript(import.meta.url, './by-pid-file.sh');
const lastStop = loadScript(import.meta.url, './last-stop.sh');
const noDataDirCode = 44;

/**
 * Returns the server process, or undefined if it is stopped.
 * @throws HOST_UNKNOWN if that cannot be determined.
 */
export async function findServer(
  host: InstalledNode,
  launch: LaunchSpec,
): Promise<ProcessIdentity | undefined> {
  const { pidFile } = launch;
  const { printPid } = host.manager;
  const result =
    pidFile === undefined
      ? await host.asLogin(
          `pid=$(${printPid.text}) || exit 1\n${describeProcess}\ndescribe_process "$pid"`,
          printPid.args,
        )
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
  // An unreadable link, as for another user's process, does not prove that the process ID was reused.
  if (exe !== '' && exe !== basename(launch.executable)) return undefined;
  if (field('cwd') === field('data')) return server;
  throw unknownHost(
    host.node,
    `${launch.pidFile} refers to process ${pid}, which does not appear to use data directory ${host.dataDir}`,
  );
}

/** Returns false if anything has started the server since. */
async function wasStoppedByRollgate(host: InstalledNode, launch: LaunchSpec): Promise<boolean> {
  // If the system has no start file, `-` names a file that does not exist.
  const startFile = `${host.dataDir}/${launch.startFile ?? '-'}`;
  const args = [statePaths(host).journal, startFile];
  const output = await host.queryAsOwner('read the .rollgate-journal file', lastStop, args);
  const [last] = taggedValues(output, 'last');
  const stoppedAt = last ? lastStopTime(parseJournal(last)) : undefined;
  return stoppedAt !== undefined && Number(taggedValues(output, 'started')[0] ?? '') * 1000 <= stoppedAt;
}

export async function readStatus(host: InstalledNode, launch: LaunchSpec): Promise<HostStatus> {
  const [server, ours] = await Promise.all([findServer(host, launch), wasStoppedByRollgate(host, launch)]);
  if (!server) return { kind: 'stopped', ours };
  return { kind: 'running', pid: server.pid, startedAt: server.startedAt.toISOString() };
}

/** `action` completes the message "cannot ...". */
export async function requireStopped(host: InstalledNode, launch: LaunchSpec, action: string): Promise<void> {
  const server = await findServer(host, launch);
  if (server) throw unknownHost(host.node, stillRunning(action, server.pid));
}
