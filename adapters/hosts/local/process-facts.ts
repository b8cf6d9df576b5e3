import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { errorCode } from '../../util/errors.js';
import { parseProcStat, type ProcessIdentity } from '../process.js';
import { ignoring } from './durable-file.js';

const run = promisify(execFile);

export interface ProcessFacts extends ProcessIdentity {
  /** The possible names of the executable, including the script that an interpreter runs. */
  readonly programs: readonly string[];
  /** The separate arguments on Linux, or a single string on other systems. */
  readonly commandLine: readonly string[];
  /** The working directory, or undefined if it is unreadable. */
  readonly cwd: string | undefined;
}

/**
 * Returns undefined if the process does not exist or is a zombie, which holds no resources.
 * @throws Error if the process cannot be inspected. Callers must not treat that as an exit.
 */
export function inspectProcess(pid: number): Promise<ProcessFacts | undefined> {
  return process.platform === 'linux' ? fromProc(pid) : inspectProcessWithPs(pid);
}

async function fromProc(pid: number): Promise<ProcessFacts | undefined> {
  const stat = await readProcFile(`/proc/${pid}/stat`);
  if (stat === undefined) {
    if (exists(pid))
      throw new Error(`process ${pid} exists but is not visible to the worker's user in /proc`);
    return undefined;
  }
  // The kernel serves these files from memory, so synchronous reads do not block.
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  const bootTime = /^btime (\d+)$/m.exec(readFileSync('/proc/stat', 'utf8'))?.[1];
  if (bootTime === undefined) throw new Error('could not find the boot time (btime) in /proc/stat');
  const identity = parseProcStat(pid, stat, bootTime, bootId);
  if (!identity) return undefined;
  const [cmdline = '', executable, cwd] = await Promise.all([
    readProcFile(`/proc/${pid}/cmdline`),
    readProcLink(`/proc/${pid}/exe`),
    readProcLink(`/proc/${pid}/cwd`),
  ]);
  const commandLine = cmdline.split('\0').slice(0, -1);
  return { ...identity, programs: executableNames(executable, commandLine), commandLine, cwd };
}

/**
 * Inspects a process on systems without /proc, such as macOS. Start times have a resolution of one second.
 * BSD, macOS and Linux all add the fields `lstart` and `stat` to
 * https://pubs.opengroup.org/onlinepubs/9799919799/utilities/ps.html.
 */
export async function inspectProcessWithPs(pid: number): Promise<ProcessFacts | undefined> {
  const args = ['-ww', '-o', 'lstart=', '-o', 'stat=', '-o', 'command=', '-p', String(pid)];
  const { stdout } = await run('ps', args, { env: { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' } }).catch(
    (error: unknown) => {
      if (!exists(pid)) return { stdout: '' };
      throw error;
    },
  );
  // The output looks like `Mon Jan  5 10:00:00 2026 Ss postgres -D /data`.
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
    programs: executableNames(undefined, command.split(' ')),
    commandLine: [command],
    cwd: undefined,
  };
}

/** The kernel appends ` (deleted)` to the path of an executable that was replaced or removed. */
function executableNames(executable: string | undefined, commandLine: readonly string[]): string[] {
  const candidates = [executable?.replace(/ \(deleted\)$/, ''), commandLine[0], commandLine[1]];
  return candidates.filter((c) => c !== undefined && c !== '').map((c) => basename(c ?? ''));
}

function signalError(pid: number): string | undefined {
  try {
    process.kill(pid, 0);
    return undefined;
  } catch (error) {
    return errorCode(error);
  }
}

const exists = (pid: number): boolean => [undefined, 'EPERM'].includes(signalError(pid));

export const maySignal = (pid: number): boolean => signalError(pid) !== 'EPERM';

/** Returns undefined if the process has exited. ESRCH means that it exited between the open and the read. */
const readProcFile = (path: string): Promise<string | undefined> =>
  ignoring(['ENOENT', 'ESRCH'], readFile(path, 'utf8'));

/** Also returns undefined for another user's process, whose links only root can read. */
const readProcLink = (path: string): Promise<string | undefined> =>
  ignoring(['ENOENT', 'ESRCH', 'EACCES', 'EPERM'], readlink(path));
