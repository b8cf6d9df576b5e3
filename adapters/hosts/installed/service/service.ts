import { loadScript } from '../../../shell/load-script.js';
import type { ServiceSettings } from '../settings.js';

const startUnit = loadScript(import.meta.url, './start-unit.sh');
const runCommand = loadScript(import.meta.url, './run-command.sh');

/** A POSIX shell script and its arguments. It runs as the SSH user and can call `as_root`. */
export interface Script {
  readonly text: string;
  readonly args: readonly string[];
}

export interface Service {
  readonly name: string;
  /** Prints the ID of the main process. The output is 0 or empty if the service is not running. */
  readonly printPid: Script;
  readonly start: Script;
  /** Succeeds while a start is in progress, even if there is no process yet. */
  readonly isStarting: Script;
  /** The time that the process may take to appear after `start` returns. */
  readonly startDelayMs: number;
  /** Succeeds if the service would restart a server that exits. */
  readonly hasAutoRestart: Script;
  /** Succeeds if the service is active or in transition, as it is during automatic restarts. */
  readonly isActive: Script;
  readonly stop: Script;
  /** True if `stop` is enough to terminate the server. Otherwise, it is used only to prevent a restart. */
  readonly stopTerminates: boolean;
  /** Prints the recent output of a server that failed to start. */
  readonly diagnostics: Script;
}

export function serviceOf(settings: ServiceSettings): Service {
  switch (settings.kind) {
    case 'systemd':
      return systemd(settings.unit);
    case 'command':
      return customService(settings);
  }
}

/** See https://www.freedesktop.org/software/systemd/man/latest/systemctl.html. */
function systemd(unit: string): Service {
  const script = (text: string): Script => ({ text, args: [unit] });
  return {
    name: unit,
    printPid: script('systemctl show -p MainPID --value "$1"'),
    start: script(startUnit),
    startDelayMs: 0,
    // A unit is starting if it has a pending job or one of the `start*` substates.
    isStarting: script(`systemctl show -p Job -p SubState --value "$1" | grep -qE '^([1-9][0-9]*|start.*)$'`),
    hasAutoRestart: script('[ "$(systemctl show -p Restart --value "$1")" != no ]'),
    isActive: script(
      `systemctl show -p ActiveState --value "$1" | grep -qxE 'activating|active|deactivating'`,
    ),
    // The unit is not masked, because masking would discard its clean shutdown command.
    stop: script('as_root systemctl stop --no-block "$1"'),
    stopTerminates: false,
    // The login user often lacks permission to read the journal, but can always read the result.
    diagnostics: script(
      'journalctl -q --no-pager -o cat -n 20 -u "$1" 2>&1; systemctl show -p Result -p ExecMainStatus "$1"',
    ),
  };
}

function customService({ start, stop, status }: Extract<ServiceSettings, { kind: 'command' }>): Service {
  const run = (args: readonly string[]): Script => ({ text: runCommand, args });
  const never: Script = { text: 'false', args: [] };
  return {
    name: start.join(' '),
    printPid: { text: '"$@"', args: status },
    start: run(start),
    isStarting: never,
    // The start command can return before its background process has executed the server.
    startDelayMs: 5000,
    hasAutoRestart: { text: 'true', args: [] },
    isActive: never,
    stop: run(stop),
    stopTerminates: true,
    diagnostics: { text: 'echo "(see the server log for details)"', args: [] },
  };
}
