import { basename } from 'node:path';
import { type HostStatus, type LaunchSpec, messageOf, RollgateError } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { taggedValues } from '../../../shell/output.js';
import type { Answer } from '../../../shell/shell.js';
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
import { asOwnerClaims, besides, change, loginClaims, requireLatest } from '../data-files.js';
import type { Machine } from '../machine.js';
import { readMode } from '../mode.js';
import { isStarting, serviceObstacles, succeeds } from '../runs-node.js';
import { must, unknownHost } from '../unknown.js';
import type { Script } from './service.js';

const describeProcess = program(import.meta.url, './describe-process.sh');
const byPidFile = program(import.meta.url, './by-pid-file.sh');
const lastStop = program(import.meta.url, './last-stop.sh');

/** @throws HOST_UNKNOWN when it cannot be decided */
async function locate(machine: Machine, launch: LaunchSpec): Promise<ProcessIdentity | undefined> {
  const { pidFile } = launch;
  const { process } = machine.runs;
  const answer =
    pidFile === undefined
      ? await machine.asLogin(`pid=$(${process.text}) || exit 1\n${describeProcess}`, process.args)
      : await machine.asOwner(byPidFile, [machine.dataDir, pidFile]);
  if (pidFile !== undefined && answer.code === 44) {
    await requireIdle(machine, launch);
    return undefined;
  }
  return processIn(machine, launch, must(machine, 'look up the server process', answer).stdout.toString());
}

/** Returns the ID of the service's main process, or 0 if it has none. */
export const servicePid = async ({ runs: { name, process }, query }: Machine): Promise<number> =>
  Number(await query(`get the process ID of service ${name}`, process.text, process.args));

/** No file tells of a node without a directory, so its service must: the cluster file may name the wrong one. */
async function requireIdle(machine: Machine, { supervisor }: LaunchSpec): Promise<void> {
  if ((await servicePid(machine)) === 0) return;
  // A supervisor runs before it has made the directory of a node that joins.
  const mode = supervisor && (await readMode(machine))?.mode;
  if (mode === 'preparing' || mode === 'seeded') return;
  throw unknownHost(
    machine.node,
    `service ${machine.runs.name} is running, but data directory ${machine.dataDir} does not exist`,
  );
}

function processIn(machine: Machine, launch: LaunchSpec, output: string): ProcessIdentity | undefined {
  const field = (key: string): string | undefined => taggedValues(output, key).at(-1);
  const stat = field('stat');
  if (stat === undefined) return undefined;
  const pid = Number(field('pid'));
  const [bootTime = '', bootId = ''] = (field('boot') ?? '').split(' ');
  const found = parseProcStat(pid, stat, bootTime, bootId);
  if (!found || launch.pidFile === undefined) return found;
  const exe = basename((field('exe') ?? '').replace(/ \(deleted\)$/, ''));
  if (exe !== '' && exe !== basename(launch.executable)) return undefined;
  if (field('cwd') === field('data')) return found;
  throw unknownHost(
    machine.node,
    `${launch.pidFile} refers to process ${pid}, which does not appear to use data directory ${machine.dataDir}`,
  );
}

/** Whether the last thing that happened to a node that does not run was a stop of ours. */
async function stoppedByUs(machine: Machine, launch: LaunchSpec): Promise<boolean> {
  const startFile = `${machine.dataDir}/${launch.startFile ?? '-'}`;
  const args = [besides(machine).journal, startFile];
  const output = await machine.queryAsOwner('read the .rollgate-journal file', lastStop, args);
  const [last] = taggedValues(output, 'last');
  const stoppedAt = last ? lastStopTime(parseJournal(`${last}\n`)) : undefined;
  return stoppedAt !== undefined && Number(taggedValues(output, 'started')[0] ?? '') * 1000 <= stoppedAt;
}

export async function statusOf(machine: Machine, launch: LaunchSpec): Promise<HostStatus> {
  const [found, ours] = await Promise.all([locate(machine, launch), stoppedByUs(machine, launch)]);
  if (!found) return { kind: 'stopped', ours };
  return { kind: 'running', pid: found.pid, startedAt: found.startedAt.toISOString() };
}

/** @throws HOST_UNKNOWN when it runs */
export async function requireStopped(machine: Machine, launch: LaunchSpec, what: string): Promise<void> {
  const found = await locate(machine, launch);
  if (found) throw unknownHost(machine.node, stillRunning(what, found.pid));
}

/** How often a process is looked for where `enough` says sooner that it has done its work, ms: a look is costly there. */
const locateMs = 100;

/** By a signal to the process itself, which is quicker than its service, and by the service where that would start it again. */
export async function stopNode(
  machine: Machine,
  launch: LaunchSpec,
  { timeoutMs, pollMs, enough }: StopOptions,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  const target = (await locate(machine, launch)) ?? (await endRestarts(machine, launch, timeoutMs));
  if (!target) return;
  const { runs } = machine;
  const detail = { signal: launch.stopSignal, pid: target.pid, process: target.token };
  const noted = (script: string, args: readonly string[]) =>
    change(machine, { action: 'stop', detail }, script, args);
  const note = 'note "$line" || exit';
  // A supervisor stops what it runs with itself, in its own way.
  const stopEnds = launch.supervisor === undefined ? runs.stopEnds : launch.supervisor === 'active';
  const restarts = launch.supervisor === undefined ? await succeeds(machine, runs.restarts) : stopEnds;
  // The line comes first, so that a stop that was cut off is known as ours.
  if (restarts) await noted(note, []);
  const failures: RollgateError[] = [];
  const refused = (why: string) => unknownHost(machine.node, `could not stop the service: ${why}`);
  const stopping = restarts
    ? asLatest(machine, runs.stop, timeoutMs).then(
        ({ code, stdout, stderr }) => {
          const said = `${stdout.toString().trim()} ${stderr}`.trim();
          if (code !== 0) failures.push(refused(said || `exit code ${code}`));
        },
        (error: unknown) => {
          failures.push(error instanceof RollgateError ? error : refused(messageOf(error)));
        },
      )
    : undefined;
  if (!stopEnds) {
    await stopping;
    if (failures[0]) throw failures[0];
    const ticks = target.token.split('/')[1] ?? '';
    const signal = `[ "$(sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20)" != "$3" ] || kill -s "$2" "$1"`;
    await noted(restarts ? signal : `${note}\n${signal}`, [
      String(target.pid),
      launch.stopSignal.replace('SIG', ''),
      ticks,
    ]);
  }
  const request = stopEnds ? 'the service stop request' : launch.stopSignal;
  const everyMs = enough ? locateMs : 0;
  let lookAt = performance.now() + everyMs;
  const hasStopped = async (): Promise<boolean> => {
    if ((await enough?.()) === true) return true;
    if (performance.now() < lookAt) return false;
    // It counts where the process is still there afterwards.
    const [failure] = failures;
    const now = await locate(machine, launch);
    if (!now) {
      // A command that goes on would take what is started next for what it stops.
      await stopping;
      return true;
    }
    if (now.token !== target.token) throw unknownHost(machine.node, restartedExternally(target, now));
    if (failure) throw failure;
    if (performance.now() >= deadline) throw stopTimedOut(machine.node, target.pid, timeoutMs, request);
    machine.ctx.heartbeat({ node: machine.node, waitingFor: 'stop', pid: target.pid });
    lookAt = performance.now() + everyMs;
    return false;
  };
  await waitUntil(hasStopped, { pollMs }, { signal: machine.ctx.signal });
}

/** A node that ends at each start has no process most of the time. @returns the one that its service has started meanwhile */
async function endRestarts(
  machine: Machine,
  launch: LaunchSpec,
  timeoutMs: number,
): Promise<ProcessIdentity | undefined> {
  // Only where the process of the service is the node itself.
  if (launch.pidFile !== undefined || launch.supervisor !== undefined) return undefined;
  const { comesBack, stop } = machine.runs;
  if (!(await succeeds(machine, comesBack))) return undefined;
  must(machine, 'stop the service', await asLatest(machine, stop, timeoutMs));
  return locate(machine, launch);
}

/** By whoever logs in, if no newer effect has begun. @throws EFFECT_OVERTAKEN */
export async function asLatest(machine: Machine, { text, args }: Script, timeoutMs: number): Promise<Answer> {
  const words = [...loginClaims(machine), ...args];
  return requireLatest(machine, await machine.asLogin(`${asOwnerClaims}\n${text}`, words, timeoutMs));
}

/** A service may take its time before it runs anything. */
const startMs = 60_000;
const pollMs = 20;

/** Outside of its supervisor a node that runs is none: a package may have started another service with the same data. */
async function requireOwnService(machine: Machine, launch: LaunchSpec): Promise<void> {
  if (launch.supervisor !== 'active') return;
  const [wrong] = await serviceObstacles(machine, launch);
  if (wrong && !(await isStarting(machine)))
    throw unknownHost(
      machine.node,
      `the server was started outside its configured service (${wrong.message})`,
    );
}

/** How long after its start a server may need to write its file, ms. */
const tellsWithinMs = 5000;

/** A unit of Type=simple is done with its start before the server has written its file. */
async function hasProcess({ runs, asLogin }: Machine): Promise<boolean> {
  if (runs.comesWithin > 0) return false;
  const { stdout } = await asLogin(runs.process.text, runs.process.args);
  return Number(stdout.toString('utf8')) > 0;
}

/** Returns when the process lives. */
export async function startNode(machine: Machine, launch: LaunchSpec): Promise<void> {
  if (await locate(machine, launch)) return requireOwnService(machine, launch);
  requireStartable(machine, await readMode(machine));
  const { runs } = machine;
  // systemd merges our start into one that is in progress, which may fail for a cause that has since been removed.
  const wasStarting = await succeeds(machine, runs.comesBack);
  let begun = await asLatest(machine, runs.start, startMs);
  const deadline = performance.now() + startMs;
  const tellsBy = performance.now() + tellsWithinMs;
  const comesWithin = launch.supervisor === undefined ? runs.comesWithin : startMs;
  let mayCome = begun.code === 0 ? performance.now() + comesWithin : 0;
  let mayRepeat =
    launch.supervisor === undefined && (runs.comesWithin > 0 || wasStarting) && begun.code === 0;
  for (;;) {
    const found = await locate(machine, launch);
    if (found) {
      const detail = { pid: found.pid, process: found.token };
      await change(machine, { action: 'start', detail }, 'note "$line"', []);
      return;
    }
    const starts = await isStarting(machine);
    const isOver =
      !starts &&
      performance.now() >= mayCome &&
      !(performance.now() < tellsBy && (await hasProcess(machine))) &&
      !(await locate(machine, launch));
    if (isOver && mayRepeat) {
      // A start command may also have taken the process that was just stopped for a running one.
      mayRepeat = false;
      begun = await asLatest(machine, runs.start, startMs);
      mayCome = performance.now() + comesWithin;
    } else if (isOver || performance.now() >= deadline) break;
    await sleep(pollMs, machine.ctx.signal);
  }
  const words = await machine.asLogin(runs.words.text, runs.words.args);
  const said = [begun.stdout.toString(), begun.stderr, words.stdout.toString()].map((w) => w.trim());
  throw new RollgateError(
    'HOST_START_FAILED',
    `node ${machine.node}: no server process is running after starting ${runs.name}. Last output:\n${said.filter((w) => w !== '').join('\n')}`,
    `Check the server log on the host and, with systemd, the journal (sudo journalctl -u UNIT), which rollgate may not be able to read. Fix the problem and retry, or roll back.`,
  );
}
