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
import type { HostConnection } from '../../../shell/settings.js';

/**
 * A machine for programs of ours that needs no root and no server: other programs stand in for what they call, first on its PATH.
 * Each notes how it was called, and answers as the test says.
 */
export interface Desk {
  readonly directory: string;
  /** As settings of a host or router have it. */
  readonly machine: HostConnection;
  /** A program in its directory, which is `$desk` there; `script` is of a POSIX shell. */
  stand(name: string, script?: string): void;
  /** Whoever logs in is called so, and is root where `uid` is 0; others he is by stand-ins of sudo and runuser. */
  login(user: string, uid: number): void;
  /** Programs that it does not have, of all that are here. */
  lacks(...names: string[]): void;
  /** How a program was called, a line each; of all of them without a name. */
  calls(name?: string): string[];
  write(path: string, text: string): string;
  read(path: string): string;
  remove(): void;
}

/** @returns a PATH with everything that is on ours, but for these programs */
export function pathWithout(programs: readonly string[], directory: string): string {
  mkdirSync(directory);
  const seen = new Set(programs);
  for (const place of (process.env['PATH'] ?? '').split(delimiter).filter((path) => existsSync(path))) {
    for (const name of readdirSync(place)) {
      if (!seen.has(name)) symlinkSync(join(place, name), join(directory, name));
      seen.add(name);
    }
  }
  return directory;
}

/** For sudo, which permits everything, and runuser: the command alone. */
const asOther = `while :; do
  case $1 in
    -n | -k) shift ;; -u) shift 2 ;; -l) exit ;; --) shift; break ;;
    -ll) printf '    %s\\n' 'RunAsUsers: ALL' 'Options: !authenticate' Commands:; printf '\\tALL\\n'; exit ;;
    *) break ;;
  esac
done; exec "$@"`;

export function createDesk(): Desk {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-desk-'));
  const at = (path: string): string => join(directory, path);
  const write = (path: string, text: string, mode?: number): string => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text, { mode });
    return at(path);
  };
  const stand = (name: string, script = ''): void => {
    const note = `echo "\${0##*/}\${*:+ $*}" >>"$desk/calls"`;
    write(`bin/${name}`, `#!/bin/sh\n${note}\n${script}\n`, 0o755);
  };
  mkdirSync(at('home'));
  // Errands lie in the home of whoever logs in.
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
      for (const name of ['sudo', 'runuser']) stand(name, asOther);
    },
    lacks: (...names) => void pathWithout(names, at('path')),
    calls: (name) =>
      (existsSync(at('calls')) ? readFileSync(at('calls'), 'utf8').trimEnd().split('\n') : []).flatMap(
        (line) =>
          name === undefined ? [line] : line.split(' ')[0] === name ? [line.slice(name.length + 1)] : [],
      ),
    write: (path, text) => write(path, text),
    read: (path) => readFileSync(at(path), 'utf8'),
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}
