import type { Watchdog } from '../../core/index.js';
import { loadScript } from './load-script.js';
import type { RunScript } from './scripts.js';
import type { ScriptResult } from './shell.js';

type ScriptContext = Parameters<RunScript>[2];

const actionRunningCode = 45;

const armScript = loadScript(import.meta.url, './arm-watchdog.sh');
const timerScript = loadScript(import.meta.url, './run-watchdog.sh');
const cancelScript = loadScript(import.meta.url, './cancel-watchdog.sh');
/** Defines the shell function `survives_logout`, which succeeds if background processes survive a logout. */
export const logoutCheckScript = loadScript(import.meta.url, './survives-logout.sh');

/**
 * If the watchdog is already armed, only its deadline changes.
 * @returns false if the action is currently running.
 * @throws Error if the script fails or the host does not respond.
 */
export async function armWatchdog(
  run: RunScript,
  { name, afterMs, script, args }: Watchdog,
  ctx: ScriptContext,
): Promise<boolean> {
  const armArgs = [name, String(Math.round(afterMs)), timerScript, script, ...args];
  return wasApplied(name, await run(armScript, armArgs, ctx));
}

/**
 * Cancels a watchdog unless it has already fired. This function is idempotent.
 * @returns false if the action is currently running.
 * @throws Error if the script fails or the host does not respond.
 */
export async function cancelWatchdog(run: RunScript, name: string, ctx: ScriptContext): Promise<boolean> {
  return wasApplied(name, await run(cancelScript, [name], ctx));
}

/** Makes a watchdog fire now if it is armed. */
export async function expireWatchdog(run: RunScript, name: string, ctx: ScriptContext): Promise<void> {
  wasApplied(name, await run(cancelScript, [name, 'expire'], ctx));
}

function wasApplied(name: string, { code, stderr }: ScriptResult): boolean {
  if (code === 0 || code === actionRunningCode) return code === 0;
  throw new Error(`could not set or cancel watchdog timer ${name}: ${stderr || `exit code ${code}`}`);
}
