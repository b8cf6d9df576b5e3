import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { errorCode } from '../../util/errors.js';
import { parseProcStat, type ProcessIdentity } from '../process.js';
import { ignoring } from './durable-file.js';

const run = promisify(execFile);

/** What the operating system says about one living process. */
export interface ProcessFacts extends ProcessIdentity {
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

async function fromProc(pid: number): Promise<ProcessFacts | undefined> {
  const stat = await readVanishing(`/proc/${pid}/stat`);
  if (stat === undefined) {
    if (exists(pid))
      throw new Error(`process ${pid} exists but is not visible to the worker's user in /proc`);
    return undefined;
  }
  // The kernel answers these two from memory, at once.
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  const bootTime = /^btime (\d+)$/m.exec(readFileSync('/proc/stat', 'utf8'))?.[1];
  if (bootTime === undefined) throw new Error('could not find the boot time (btime) in /proc/stat');
  const identity = parseProcStat(pid, stat, bootTime, bootId);
  if (!identity) return undefined;
  const [words = '', executable, cwd] = await Promise.all([
    readVanishing(`/proc/${pid}/cmdline`),
    linkOf(`/proc/${pid}/exe`),
    linkOf(`/proc/${pid}/cwd`),
  ]);
  const commandLine = words.split('\0').slice(0, -1);
  return { ...identity, programs: programsOf(executable, commandLine), commandLine, cwd };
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

/** Sends signal 0, which only checks the process, and returns the error code if that fails. */
function signalError(pid: number): string | undefined {
  try {
    process.kill(pid, 0);
    return undefined;
  } catch (error) {
    return errorCode(error);
  }
}

const exists = (pid: number): boolean => [undefined, 'EPERM'].includes(signalError(pid));

/** Returns false if the process belongs to another user and the worker is not root. */
export const maySignal = (pid: number): boolean => signalError(pid) !== 'EPERM';

/** Returns undefined if the process has exited. ESRCH means that it exited between the open and the read. */
const readVanishing = (path: string): Promise<string | undefined> =>
  ignoring(['ENOENT', 'ESRCH'], readFile(path, 'utf8'));

/** Also returns undefined for another user's process, whose links only root can read. */
const linkOf = (path: string): Promise<string | undefined> =>
  ignoring(['ENOENT', 'ESRCH', 'EACCES', 'EPERM'], readlink(path));
