import type { Errand } from '../core/index.js';
import { program } from './load-script.js';
import type { RunScript } from './scripts.js';
import type { Answer } from './shell.js';

const isRunning = 45;

const set = program(import.meta.url, './arm-watchdog.sh');
const waitFor = program(import.meta.url, './run-watchdog.sh');
const callOff = program(import.meta.url, './cancel-watchdog.sh');
/** The function `lasts`. */
export const lasts = program(import.meta.url, './lasts.sh');

/**
 * Have it done unless it is called off before. Asked for again it is put off.
 * @returns false when it is being done at this moment
 * @throws Error when the machine did not take it, or did not answer
 */
export async function setErrand(
  run: RunScript,
  { name, afterMs, script, args }: Errand,
  ctx: Parameters<RunScript>[2],
): Promise<boolean> {
  return taken(name, await run(set, [name, String(Math.round(afterMs)), waitFor, script, ...args], ctx));
}

/**
 * Afterwards it is not done any more, unless it has been. Idempotent.
 * @returns false when it is being done at this moment
 * @throws Error when the machine did not answer
 */
export async function callOffErrand(
  run: RunScript,
  name: string,
  ctx: Parameters<RunScript>[2],
): Promise<boolean> {
  return taken(name, await run(callOff, [name], ctx));
}

function taken(name: string, { code, stderr }: Answer): boolean {
  if (code === 0 || code === isRunning) return code === 0;
  throw new Error(`could not set or cancel watchdog timer ${name}: ${stderr || `exit code ${code}`}`);
}
