import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import type { HostConnection } from '../../../adapters/shell/settings.js';

/**
 * A simulated host for testing rollgate's shell scripts without root or a database server. Stub executables
 * come first on its PATH. Each stub records its arguments and runs the script that the test supplies.
 */
export interface StubHost {
  readonly directory: string;
  /** The value for the `machine` setting of a host or router. */
  readonly machine: HostConnection;
  /** Installs a stub executable. `script` is POSIX shell code, in which `$desk` is the host's directory. */
  stand(name: string, script?: string): void;
  /** Sets the login user, who is root if `uid` is 0, and installs permissive stubs for sudo and runuser. */
  login(user: string, uid: number): void;
  /** Removes these system executables from the PATH. */
  lacks(...names: string[]): void;
  /** Returns the arguments of each call of a stub. Without `name`, returns the command lines of all stubs. */
  calls(name?: string): string[];
  write(path: string, text: string): string;
  read(path: string): string;
  /** Kills the host's remaining processes and removes its directory. */
  remove(): void;
}

/** Fills `directory` with links to every executable on the PATH except `programs`, and returns it. */
export function pathWithout(programs: readonly string[], directory: string): string {
  mkdirSync(directory);
  const seen = new Set(programs);
  for (const binDir of (process.env['PATH'] ?? '').split(delimiter).filter((path) => existsSync(path))) {
    for (const name of readdirSync(binDir)) {
      if (!seen.has(name)) symlinkSync(join(binDir, name), join(directory, name));
      seen.add(name);
    }
  }
  return directory;
}

/** The stub for sudo and runuser. It permits everything and runs the command as the current user. */
const sudoStub = `while :; do
  case $1 in
    -n | -k) shift ;; -u) shift 2 ;; -l) exit ;; --) shift; break ;;
    -ll) printf '    %s\\n' 'RunAsUsers: ALL' 'Options: !authenticate' Commands:; printf '\\tALL\\n'; exit ;;
    *) break ;;
  esac
done; exec "$@"`;

/** Returns the PIDs of the processes that were started on the stub host in `directory`. */
function processesOf(directory: string): number[] {
  // Without /proc, scripts cannot start watchdogs.
  const pids = existsSync('/proc') ? readdirSync('/proc').map(Number).filter(Number.isInteger) : [];
  return pids.filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').includes(`desk=${directory}`);
    } catch {
      // The process has exited or belongs to another user.
      return false;
    }
  });
}

/** A detached process, such as a canceled watchdog, would create files while the directory is being removed. */
function killProcesses(directory: string): void {
  for (let pids = processesOf(directory); pids.length > 0; pids = processesOf(directory)) {
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
  }
}

export function createStubHost(): StubHost {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-desk-'));
  const at = (path: string): string => join(directory, path);
  const write = (path: string, text: string, mode?: number): string => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text, { mode });
    return at(path);
  };
  const stand = (name: string, script = ''): void => {
    const recordCall = `echo "\${0##*/}\${*:+ $*}" >>"$desk/calls"`;
    write(`bin/${name}`, `#!/bin/sh\n${recordCall}\n${script}\n`, 0o755);
  };
  mkdirSync(at('home'));
  // Watchdogs keep their files in the login user's home directory.
  stand(
    'getent',
    'if [ "$1" = passwd ]; then echo "x:x:0:0:x:$desk/home:"; else exec /usr/bin/getent "$@"; fi',
  );
  const enter = `export desk='${directory}' HOME='${directory}/home'
    ! [ -e "$desk/path" ] || PATH=$desk/path; export PATH="$desk/bin:$PATH"; exec "$@"`;
  return {
    directory,
    machine: { kind: 'command', command: ['/bin/sh', '-c', enter, 'desk'] },
    stand,
    login(user, uid) {
      stand('id', `case $1 in -un) echo ${user} ;; -u) echo ${uid} ;; *) exec /usr/bin/id "$@" ;; esac`);
      for (const name of ['sudo', 'runuser']) stand(name, sudoStub);
    },
    lacks: (...names) => void pathWithout(names, at('path')),
    calls: (name) =>
      (existsSync(at('calls')) ? readFileSync(at('calls'), 'utf8').trimEnd().split('\n') : []).flatMap(
        (line) =>
          name === undefined ? [line] : line.split(' ')[0] === name ? [line.slice(name.length + 1)] : [],
      ),
    write: (path, text) => write(path, text),
    read: (path) => readFileSync(at(path), 'utf8'),
    remove() {
      killProcesses(directory);
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
