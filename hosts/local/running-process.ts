import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { readFile, readlink, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { type LaunchSpec, messageOf } from '../../core/index.js';
import { readDataFile } from './data-file.js';
import { fileErrorCode, unlessAbsent, writeDurably } from './durable-file.js';
import type { LastStep } from './last-step.js';
import { type Layout, unknownState } from './layout.js';

/** The record of a process that we started. */
interface PidRecord {
  readonly pid: number;
  readonly token: string;
}

type Located =
  | { readonly kind: 'running'; readonly process: ProcessFacts }
  | { readonly kind: 'stopped' }
  | { readonly kind: 'unknown'; readonly reason: string };

/** How far a process's start time may be off: the kernel reports it relative to a boot time in whole seconds. */
const startTimeErrorMs = 2000;

/**
 * Find the node's process: the one that we started, or one that others started, by the program's own pid file.
 * A pid alone proves nothing: it may have been given to another process since. What cannot be decided is
 * `unknown`, never `stopped`.
 */
export async function locateProcess(layout: Layout, launch: LaunchSpec): Promise<Located> {
  try {
    // A scratch directory is made when it is needed first; until then nothing can run in it.
    await realpath(layout.scratchOf ?? layout.directory);
    const ours = await recordedProcess(layout);
    if (ours && (await worksIn(layout, ours))) return { kind: 'running', process: ours };
    return await fromPidFile(layout, launch);
  } catch (error) {
    return { kind: 'unknown', reason: messageOf(error) };
  }
}

export async function recordProcess(layout: Layout, facts: ProcessFacts, { move }: LastStep): Promise<void> {
  const record: PidRecord = { pid: facts.pid, token: facts.token };
  await writeDurably(layout.pid, `${JSON.stringify(record)}\n`, { mode: 0o644, move });
}

/** The process that we started, as long as it lives. */
async function recordedProcess(layout: Layout): Promise<ProcessFacts | undefined> {
  const text = await unlessAbsent(() => readFile(layout.pid, 'utf8'));
  if (text === undefined) return undefined;
  const record = JSON.parse(text) as PidRecord;
  const facts = await processFacts(record.pid);
  return facts?.token === record.token ? facts : undefined;
}

/** A copy of the node's directory has the record of the original's process. */
async function worksIn(layout: Layout, { cwd, commandLine }: ProcessFacts): Promise<boolean> {
  const real = await unlessAbsent(() => realpath(layout.dataDir));
  const names = [layout.dataDir, ...(real === undefined ? [] : [real])];
  return names.some((name) => cwd === name || commandLine.some((text) => mentions(text, name)));
}

async function fromPidFile(layout: Layout, launch: LaunchSpec): Promise<Located> {
  if (launch.pidFile === undefined) return { kind: 'stopped' };
  if ((await unlessAbsent(() => realpath(layout.dataDir))) === undefined) return { kind: 'stopped' };
  const file = await readDataFile(layout, launch.pidFile);
  if (!file) return { kind: 'stopped' };
  const firstLine = file.content.toString('utf8').split('\n', 1)[0]?.trim() ?? '';
  // PostgreSQL in single-user mode writes a negative number: a process has the data, but not the server.
  if (!/^[1-9]\d*$/.test(firstLine)) {
    return {
      kind: 'unknown',
      reason: `the first line of ${launch.pidFile} is ${JSON.stringify(firstLine)}, which is not a valid process ID`,
    };
  }
  const facts = await processFacts(Number(firstLine));
  if (!facts) return { kind: 'stopped' };
  return identify(layout, launch, facts, file.modifiedAt);
}

/** Is this living process, named by the pid file, the node's? */
async function identify(
  layout: Layout,
  launch: LaunchSpec,
  facts: ProcessFacts,
  writtenAt: Date,
): Promise<Located> {
  if (!facts.programs.includes(basename(launch.executable))) return { kind: 'stopped' };
  const dataDir = await realpath(layout.dataDir);
  const names = new Set([dataDir, layout.dataDir]);
  const inDataDir = facts.cwd !== undefined && names.has(facts.cwd);
  const named = facts.commandLine.some((text) => [...names].some((name) => mentions(text, name)));
  if (inDataDir || named) return { kind: 'running', process: facts };
  if (facts.startedAt.getTime() > writtenAt.getTime() + startTimeErrorMs) return { kind: 'stopped' };
  return {
    kind: 'unknown',
    reason: `${launch.pidFile ?? ''} refers to process ${facts.pid} (${facts.programs.join(' ')}), which does not appear to use data directory ${layout.dataDir}`,
  };
}

/** `-D /data/pg-1` mentions /data/pg-1, and not /data/pg. */
function mentions(text: string, path: string): boolean {
  const at = text.indexOf(path);
  if (at < 0) return false;
  const next = text[at + path.length];
  return next === undefined || next === ' ' || next === '/' || mentions(text.slice(at + 1), path);
}

const run = promisify(execFile);

/** What the operating system says about one living process. */
export interface ProcessFacts {
  readonly pid: number;
  /** Differs for any two processes that ever had this pid: made of the start time (Linux: and the boot). */
  readonly token: string;
  readonly startedAt: Date;
  /** Names under which the program may be known: its executable, or the script that an interpreter runs. */
  readonly programs: readonly string[];
  /** The command line: its arguments on Linux, one text elsewhere. */
  readonly commandLine: readonly string[];
  /** `undefined` where it cannot be read. */
  readonly cwd: string | undefined;
}

/**
 * Look at a process. A zombie is gone: it holds nothing any more and only waits for its parent to notice.
 * @returns `undefined` when there is no such process
 * @throws Error when the process cannot be examined: that is not knowing, not absence
 */
export function processFacts(pid: number): Promise<ProcessFacts | undefined> {
  return process.platform === 'linux' ? fromProc(pid) : processFactsFromPs(pid);
}

/** Clock ticks a second as the Linux kernel reports them to programs, on every architecture that Node runs on. */
const ticksPerSecond = 100;

/** https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html */
async function fromProc(pid: number): Promise<ProcessFacts | undefined> {
  const stat = await readVanishing(`/proc/${pid}/stat`);
  if (stat === undefined) {
    if (exists(pid))
      throw new Error(`process ${pid} exists but is not visible to the worker's user in /proc`);
    return undefined;
  }
  // The name in parentheses may hold spaces and parentheses itself; the fields after it may not.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, ticks] = [fields[0], Number(fields[19])];
  if (state === 'Z' || state === 'X' || state === 'x') return undefined;
  if (!Number.isFinite(ticks)) throw new Error(`could not parse /proc/${pid}/stat: ${stat.slice(0, 80)}`);

  // The kernel answers these two from memory, at once.
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  const bootTime = /^btime (\d+)$/m.exec(readFileSync('/proc/stat', 'utf8'))?.[1];
  if (bootTime === undefined) throw new Error('could not find the boot time (btime) in /proc/stat');
  const [words = '', executable, cwd] = await Promise.all([
    readVanishing(`/proc/${pid}/cmdline`),
    linkOf(`/proc/${pid}/exe`),
    linkOf(`/proc/${pid}/cwd`),
  ]);
  const commandLine = words.split('\0').slice(0, -1);
  return {
    pid,
    token: `${bootId}/${ticks}`,
    startedAt: new Date((Number(bootTime) + ticks / ticksPerSecond) * 1000),
    programs: programsOf(executable, commandLine),
    commandLine,
    cwd,
  };
}

/**
 * Where there is no /proc (macOS): by `ps`, https://pubs.opengroup.org/onlinepubs/9799919799/utilities/ps.html, with
 * the fields `lstart` and `stat` that BSD, macOS and Linux have. Start times are in whole seconds there.
 */
export async function processFactsFromPs(pid: number): Promise<ProcessFacts | undefined> {
  const args = ['-ww', '-o', 'lstart=', '-o', 'stat=', '-o', 'command=', '-p', String(pid)];
  const { stdout } = await run('ps', args, { env: { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' } }).catch(
    (error: unknown) => {
      if (!exists(pid)) return { stdout: '' };
      throw error;
    },
  );
  const match = /^\s*(\w{3} \w{3} +\d+ [\d:]{8} \d{4}) +(\S+) +(.*)$/m.exec(stdout);
  if (!match) {
    if (stdout.trim() === '' && !exists(pid)) return undefined;
    throw new Error(`could not parse the ps output for process ${pid}: ${stdout.slice(0, 80)}`);
  }
  const [, started = '', state = '', command = ''] = match;
  if (state.startsWith('Z')) return undefined;
  return {
    pid,
    token: started,
    startedAt: new Date(started),
    programs: programsOf(undefined, command.split(' ')),
    commandLine: [command],
    cwd: undefined,
  };
}

/** A rebuilt or removed executable is shown with ` (deleted)`; the process is still that program. */
function programsOf(executable: string | undefined, commandLine: readonly string[]): string[] {
  const candidates = [executable?.replace(/ \(deleted\)$/, ''), commandLine[0], commandLine[1]];
  return candidates.filter((c) => c !== undefined && c !== '').map((c) => basename(c ?? ''));
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return fileErrorCode(error) === 'EPERM';
  }
}

/** False where it belongs to another user, and we are not root. */
export function maySignal(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return fileErrorCode(error) !== 'EPERM';
  }
}

/** ESRCH: the process ended between opening and reading. */
async function readVanishing(path: string): Promise<string | undefined> {
  try {
    return await unlessAbsent(() => readFile(path, 'utf8'));
  } catch (error) {
    if (fileErrorCode(error) === 'ESRCH') return undefined;
    throw error;
  }
}

/** Links of other users' processes cannot be read without privilege; that is said, not guessed. */
async function linkOf(path: string): Promise<string | undefined> {
  try {
    return await readlink(path);
  } catch (error) {
    const code = fileErrorCode(error);
    if (code === 'ENOENT' || code === 'ESRCH' || code === 'EACCES' || code === 'EPERM') return undefined;
    throw error;
  }
}

/**
 * @param what completes "cannot ...", for example `install version 1.0`
 * @throws HOST_UNKNOWN when the node runs, and when it is not known whether it does
 */
export async function requireStopped(layout: Layout, launch: LaunchSpec, what: string): Promise<void> {
  const located = await locateProcess(layout, launch);
  if (located.kind === 'stopped') return;
  throw unknownState(
    layout,
    located.kind === 'unknown' ? located.reason : stillRuns(what, located.process.pid),
  );
}

/** Without a launch specification only our own record shows whether the node's process runs. */
export async function requireNoneRecorded(layout: Layout, what: string): Promise<void> {
  const found = await recordedProcess(layout);
  if (found) throw unknownState(layout, stillRuns(what, found.pid));
}

const stillRuns = (what: string, pid: number): string =>
  `cannot ${what} while the server is running (process ${pid})`;
