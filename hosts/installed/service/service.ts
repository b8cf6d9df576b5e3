import { program } from '../../../shell/load-script.js';
import type { ServiceSettings } from '../settings.js';

const startUnit = program(import.meta.url, './start-unit.sh');
const runCommand = program(import.meta.url, './run-command.sh');

/** A script of a POSIX shell and its arguments. It runs as the user who logs in, who has `as_root`. */
export interface Script {
  readonly text: string;
  readonly args: readonly string[];
}

/** What runs a node: each kind is these few scripts, and `run.ts` starts and stops by them. */
export interface Service {
  readonly name: string;
  /** Prints the process ID of the node, or 0 or nothing where it does not run. */
  readonly process: Script;
  readonly start: Script;
  /** Ends well as long as a start goes on that has no process yet. */
  readonly isStarting: Script;
  /** How long after `start` has returned a process may come up, ms. */
  readonly comesWithin: number;
  /** Ends well where the service would start a node again that has ended by itself. */
  readonly restarts: Script;
  /** Ends well where it is about to do so, or has just done so. */
  readonly comesBack: Script;
  readonly stop: Script;
  /** Whether `stop` alone ends the process; else it only keeps the service from starting it again. */
  readonly stopEnds: boolean;
  /** The last words of a node that did not start. */
  readonly words: Script;
}

export function serviceOf(settings: ServiceSettings): Service {
  switch (settings.kind) {
    case 'systemd':
      return systemd(settings.unit);
    case 'command':
      return ownCommands(settings);
  }
}

/** https://www.freedesktop.org/package/systemd/man/latest/systemctl.html */
function systemd(unit: string): Service {
  const script = (text: string): Script => ({ text, args: [unit] });
  return {
    name: unit,
    process: script('systemctl show -p MainPID --value "$1"'),
    start: script(startUnit),
    comesWithin: 0,
    // Without a job systemd is done with it.
    isStarting: script(`systemctl show -p Job -p SubState --value "$1" | grep -qE '^([1-9][0-9]*|start.*)$'`),
    restarts: script('[ "$(systemctl show -p Restart --value "$1")" != no ]'),
    comesBack: script(
      `systemctl show -p ActiveState --value "$1" | grep -qxE 'activating|active|deactivating'`,
    ),
    // A unit that is masked would have lost the command that stops it well.
    stop: script('as_root systemctl stop --no-block "$1"'),
    stopEnds: false,
    // The login user often lacks permission to read the journal, but can always read the result.
    words: script(
      'journalctl -q --no-pager -o cat -n 20 -u "$1" 2>&1; systemctl show -p Result -p ExecMainStatus "$1"',
    ),
  };
}

function ownCommands({ start, stop, status }: Extract<ServiceSettings, { kind: 'command' }>): Service {
  const run = (args: readonly string[]): Script => ({ text: runCommand, args });
  const never: Script = { text: 'false', args: [] };
  return {
    name: start.join(' '),
    process: { text: '"$@"', args: status },
    start: run(start),
    isStarting: never,
    // A shell that puts it into the background has not become it yet.
    comesWithin: 5000,
    restarts: { text: 'true', args: [] },
    comesBack: never,
    stop: run(stop),
    stopEnds: true,
    words: { text: 'echo "(see the server log for details)"', args: [] },
  };
}
