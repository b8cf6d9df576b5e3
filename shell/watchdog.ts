import type { Errand } from '../core/index.js';
import { program } from './load-script.js';
import type { RunScript } from './scripts.js';
import type { Answer } from './shell.js';

/*
 * A watchdog is a detached timer process on a host. It runs an action, such as resuming paused clients,
 * unless a worker cancels it in time. A temporary change is therefore undone even if every worker fails.
 */

const actionRunningCode = 45;

const armScript = program(import.meta.url, './arm-watchdog.sh');
const timerScript = program(import.meta.url, './run-watchdog.sh');
const cancelScript = program(import.meta.url, './cancel-watchdog.sh');
/** Defines the shell function `lasts`, which succeeds if background processes survive a logout. */
export const lasts = program(import.meta.url, './lasts.sh');

/**
 * Arms a watchdog. If it is already armed, only its deadline changes.
 * @returns false if the action is currently running.
 * @throws Error if the script fails or the host does not respond.
 */
export async function setErrand(
  run: RunScript,
  { name, afterMs, script, args }: Errand,
  ctx: Parameters<RunScript>[2],
): Promise<boolean> {
  return wasApplied(
    name,
    await run(armScript, [name, String(Math.round(afterMs)), timerScript, script, ...args], ctx),
  );
}

/**
 * Cancels a watchdog unless it has already fired. This function is idempotent.
 * @returns false if the action is currently running.
 * @throws Error if the script fails or the host does not respond.
 */
export async function callOffErrand(
  run: RunScript,
  name: string,
  ctx: Parameters<RunScript>[2],
): Promise<boolean> {
  return wasApplied(name, await run(cancelScript, [name], ctx));
}

function wasApplied(name: string, { code, stderr }: Answer): boolean {
  if (code === 0 || code === actionRunningCode) return code === 0;
  throw new Error(`could not set or cancel watchdog timer ${name}: ${stderr || `exit code ${code}`}`);
}
