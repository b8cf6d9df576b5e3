import { setTimeout as sleep } from 'node:timers/promises';
import {
  type EffectContext,
  type HostStatus,
  type LaunchSpec,
  messageOf,
  RollgateError,
} from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import type { Answer } from '../../../shell/shell.js';
import { requireStartable } from '../../mode-file.js';
import { asOwnerClaims, change, journalPath, loginClaims, requireLatest } from '../data-files.js';
import type { Machine } from '../machine.js';
import { readMode } from '../mode.js';
import { isStarting, serviceObstacles } from '../runs-node.js';
import { must, unknownHost } from '../unknown.js';
import type { Script } from './service.js';

const describeProcess = program(import.meta.url, './describe-process.sh');
const byPidFile = program(import.meta.url, './by-pid-file.sh');
const lastStop = program(import.meta.url, './last-stop.sh');

interface Found {
  readonly pid: number;
  /** Differs for any two processes that ever had this pid. */
  readonly token: string;
  readonly startedAt: Date;
}

/** Clock ticks a second as the Linux kernel reports them to programs. */
const ticksPerSecond = 100;

/** @throws HOST_UNKNOWN when it cannot be decided */
async function locate(machine: Machine, launch: LaunchSpec, ctx: EffectContext): Promise<Found | undefined> {
  const { pidFile } = launch;
  const { process } = machine.runs;
  const answer =
    pidFile === undefined
      ? await machine.asLogin(`pid=$(${process.text}) || exit 1\n${describeProcess}`, process.args, ctx)
      : await machine.asOwner(byPidFile, [machine.dataDir, pidFile], ctx);
  if (pidFile !== undefined && answer.code === 44) {
    await requireIdle(machine, launch, ctx);
    return undefined;
  }
  return processIn(machine, launch, keyed(must(machine, 'look up the server process', answer).stdout));
}

/** No file tells of a node without a directory, so its service must: the cluster file may name the wrong one. */
async function requireIdle(machine: Machine, { supervisor }: LaunchSpec, ctx: EffectContext): Promise<void> {
  const { process, name } = machine.runs;
  const answer = await machine.asLogin(process.text, process.args, ctx);
  if (Number(must(machine, `get the process ID of service ${name}`, answer).stdout.toString('utf8')) === 0)
    return;
  // A supervisor runs before it has made the directory of a node that joins.
  const mode = supervisor && (await readMode(machine, ctx))?.mode;
  if (mode === 'preparing' || mode === 'seeded') return;
  throw unknownHost(
    machine.node,
    `service ${name} is running, but data directory ${machine.dataDir} does not exist`,
  );
}

function processIn(
  machine: Machine,
  launch: LaunchSpec,
  lines: ReadonlyMap<string, string>,
): Found | undefined {
  const stat = lines.get('stat');
  if (stat === undefined) return undefined;
  // The name in parentheses may hold spaces and parentheses itself; the fields after it may not.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state = '', ticks] = [fields[0], Number(fields[19])];
  if (['Z', 'X', 'x'].includes(state)) return undefined;
  const pid = Number(lines.get('pid'));
  const [bootTime = '', bootId = ''] = (lines.get('boot') ?? '').split(' ');
  const found = {
    pid,
    token: `${bootId}/${ticks}`,
    startedAt: new Date((Number(bootTime) + ticks / ticksPerSecond) * 1000),
  };
  if (launch.pidFile === undefined) return found;
  const name = launch.executable.split('/').at(-1) ?? '';
  const exe = (lines.get('exe') ?? '')
    .replace(/ \(deleted\)$/, '')
    .split('/')
    .at(-1);
  if (exe !== '' && exe !== name) return undefined;
  if (lines.get('cwd') === lines.get('data')) return found;
  throw unknownHost(
    machine.node,
    `${launch.pidFile} refers to process ${pid}, which does not appear to use data directory ${machine.dataDir}`,
  );
}

const keyed = (output: Buffer): Map<string, string> =>
  new Map(
    output
      .toString()
      .split('\n')
      .map((line) => {
        const at = line.indexOf(' ');
        return [line.slice(0, at), line.slice(at + 1)];
      }),
  );

/** Whether the last thing that happened to a node that does not run was a stop of ours. */
async function stoppedByUs(machine: Machine, launch: LaunchSpec, ctx: EffectContext): Promise<boolean> {
  const startFile = `${machine.dataDir}/${launch.startFile ?? '-'}`;
  const answer = await machine.asOwner(lastStop, [journalPath(machine), startFile], ctx);
  const lines = keyed(must(machine, 'read the .rollgate-journal file', answer).stdout);
  const last = lines.get('last') ?? '';
  const stop = last === '' ? undefined : (JSON.parse(last) as { action: string; clock: number });
  return stop?.action === 'stop' && Number(lines.get('started') ?? '') <= stop.clock;
}

export async function statusOf(
  machine: Machine,
  launch: LaunchSpec,
  ctx: EffectContext,
): Promise<HostStatus> {
  const [found, ours] = await Promise.all([locate(machine, launch, ctx), stoppedByUs(machine, launch, ctx)]);
  if (!found) return { kind: 'stopped', ours };
  return { kind: 'running', pid: found.pid, startedAt: found.startedAt.toISOString() };
}

/** @throws HOST_UNKNOWN when it runs */
export async function requireStopped(
  machine: Machine,
  launch: LaunchSpec,
  what: string,
  ctx: EffectContext,
): Promise<void> {
  const found = await locate(machine, launch, ctx);
  if (found)
    throw unknownHost(machine.node, `cannot ${what} while the server is running (process ${found.pid})`);
}

/** How often a process is looked for where `enough` says sooner that it has done its work, ms: a look is costly there. */
const locateMs = 100;

interface StopOptions {
  readonly timeoutMs: number;
  readonly pollMs: number;
  readonly enough?: () => Promise<boolean>;
}

/** By a signal to the process itself, which is quicker than its service, and by the service where that would start it again. */
export async function stopNode(
  machine: Machine,
  launch: LaunchSpec,
  { timeoutMs, pollMs, enough }: StopOptions,
  ctx: EffectContext,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  const target = (await locate(machine, launch, ctx)) ?? (await endRestarts(machine, launch, timeoutMs, ctx));
  if (!target) return;
  const { runs } = machine;
  const detail = { signal: launch.stopSignal, pid: target.pid, process: target.token };
  const noted = (script: string, args: readonly string[]) =>
    change(machine, { action: 'stop', detail }, script, args, ctx);
  const note = 'note "$line" || exit';
  // A supervisor stops what it runs with itself, in its own way.
  const stopEnds = launch.supervisor === undefined ? runs.stopEnds : launch.supervisor === 'active';
  const restarts =
    launch.supervisor === undefined
      ? (await machine.asLogin(runs.restarts.text, runs.restarts.args, ctx)).code === 0
      : stopEnds;
  // The line comes first, so that a stop that was cut off is known as ours.
  if (restarts) await noted(note, []);
  const failures: RollgateError[] = [];
  const refused = (why: string) => unknownHost(machine.node, `could not stop the service: ${why}`);
  const stopping = restarts
    ? asLatest(machine, runs.stop, ctx, timeoutMs).then(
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
  const everyMs = enough ? locateMs : 0;
  let lookAt = performance.now() + everyMs;
  while ((await enough?.()) !== true) {
    if (performance.now() >= lookAt) {
      // It counts where the process is still there afterwards.
      const [failure] = failures;
      const now = await locate(machine, launch, ctx);
      if (!now) {
        // A command that goes on would take what is started next for what it stops.
        await stopping;
        return;
      }
      if (now.token !== target.token) {
        const seen = `process ${target.pid} exited, but something other than rollgate restarted the server as process ${now.pid}`;
        throw unknownHost(machine.node, seen);
      }
      if (failure) throw failure;
      if (performance.now() >= deadline) throw stillRuns(machine, launch, stopEnds, target.pid, timeoutMs);
      ctx.heartbeat({ node: machine.node, waitingFor: 'stop', pid: target.pid });
      lookAt = performance.now() + everyMs;
    }
    await sleep(pollMs, undefined, { signal: ctx.signal });
  }
}

/** A node that ends at each start has no process most of the time. @returns the one that its service has started meanwhile */
async function endRestarts(
  machine: Machine,
  launch: LaunchSpec,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<Found | undefined> {
  // Only where the process of the service is the node itself.
  if (launch.pidFile !== undefined || launch.supervisor !== undefined) return undefined;
  const { comesBack, stop } = machine.runs;
  if ((await machine.asLogin(comesBack.text, comesBack.args, ctx)).code !== 0) return undefined;
  must(machine, 'stop the service', await asLatest(machine, stop, ctx, timeoutMs));
  return locate(machine, launch, ctx);
}

function stillRuns(
  { node }: Machine,
  { stopSignal }: LaunchSpec,
  stopEnds: boolean,
  pid: number,
  timeoutMs: number,
): RollgateError {
  const asked = stopEnds ? 'the service stop request' : stopSignal;
  return new RollgateError(
    'HOST_STOP_TIMED_OUT',
    `node ${node}: process ${pid} is still running ${timeoutMs} ms after ${asked}; rollgate did not kill it`,
    'Check the server log to find out what is delaying the shutdown, then retry. Do not use SIGKILL unless you are prepared to rebuild the node.',
  );
}

/** By whoever logs in, if no newer effect has begun. @throws EFFECT_OVERTAKEN */
export async function asLatest(
  machine: Machine,
  { text, args }: Script,
  ctx: EffectContext,
  timeoutMs: number,
): Promise<Answer> {
  const words = [...loginClaims(machine, ctx), ...args];
  const answer = await machine.asLogin(`${asOwnerClaims}\n${text}`, words, ctx, timeoutMs);
  requireLatest(machine, ctx, answer);
  return answer;
}

/** A service may take its time before it runs anything. */
const startMs = 60_000;
const pollMs = 20;

/** Outside of its supervisor a node that runs is none: a package may have started another service with the same data. */
async function requireOwnService(machine: Machine, launch: LaunchSpec, ctx: EffectContext): Promise<void> {
  if (launch.supervisor !== 'active') return;
  const [wrong] = await serviceObstacles(machine, launch, ctx);
  if (wrong && !(await isStarting(machine, ctx)))
    throw unknownHost(
      machine.node,
      `the server was started outside its configured service (${wrong.message})`,
    );
}

/** How long after its start a server may need to write its file, ms. */
const tellsWithinMs = 5000;

/** A unit of Type=simple is done with its start before the server has written its file. */
async function hasProcess({ runs, asLogin }: Machine, ctx: EffectContext): Promise<boolean> {
  if (runs.comesWithin > 0) return false;
  const { stdout } = await asLogin(runs.process.text, runs.process.args, ctx);
  return Number(stdout.toString('utf8')) > 0;
}

/** Returns when the process lives. */
export async function startNode(machine: Machine, launch: LaunchSpec, ctx: EffectContext): Promise<void> {
  if (await locate(machine, launch, ctx)) return requireOwnService(machine, launch, ctx);
  requireStartable(machine, await readMode(machine, ctx));
  const { runs } = machine;
  // systemd merges our start into one that is in progress, which may fail for a cause that has since been removed.
  const wasStarting = (await machine.asLogin(runs.comesBack.text, runs.comesBack.args, ctx)).code === 0;
  let begun = await asLatest(machine, runs.start, ctx, startMs);
  const deadline = performance.now() + startMs;
  const tellsBy = performance.now() + tellsWithinMs;
  const comesWithin = launch.supervisor === undefined ? runs.comesWithin : startMs;
  let mayCome = begun.code === 0 ? performance.now() + comesWithin : 0;
  let mayRepeat =
    launch.supervisor === undefined && (runs.comesWithin > 0 || wasStarting) && begun.code === 0;
  for (;;) {
    const found = await locate(machine, launch, ctx);
    if (found) {
      const detail = { pid: found.pid, process: found.token };
      await change(machine, { action: 'start', detail }, 'note "$line"', [], ctx);
      return;
    }
    const starts = await isStarting(machine, ctx);
    const isOver =
      !starts &&
      performance.now() >= mayCome &&
      !(performance.now() < tellsBy && (await hasProcess(machine, ctx))) &&
      !(await locate(machine, launch, ctx));
    if (isOver && mayRepeat) {
      // A start command may also have taken the process that was just stopped for a running one.
      mayRepeat = false;
      begun = await asLatest(machine, runs.start, ctx, startMs);
      mayCome = performance.now() + comesWithin;
    } else if (isOver || performance.now() >= deadline) break;
    await sleep(pollMs, undefined, { signal: ctx.signal });
  }
  const words = await machine.asLogin(runs.words.text, runs.words.args, ctx);
  const said = [begun.stdout.toString(), begun.stderr, words.stdout.toString()].map((w) => w.trim());
  throw new RollgateError(
    'HOST_START_FAILED',
    `node ${machine.node}: no server process is running after starting ${runs.name}. Last output:\n${said.filter((w) => w !== '').join('\n')}`,
    `Check the server log on the host and, with systemd, the journal (sudo journalctl -u UNIT), which rollgate may not be able to read. Fix the problem and retry, or roll back.`,
  );
}
