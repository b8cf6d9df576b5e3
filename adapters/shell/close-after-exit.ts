import type { ChildProcess } from 'node:child_process';

/** The time for which the descendants of a process can keep its output pipes open after it exits. */
const drainMs = 200;

/**
 * Makes a child process emit `close` soon after `exit`, even if a background process has inherited its output
 * pipes. The child's own output is still read completely.
 */
export function closeAfterExit(child: ChildProcess): void {
  const close = (): void => {
    child.stdout?.destroy();
    child.stderr?.destroy();
  };
  // On a busy host, the timer can fire before the pipes are read. `setImmediate` runs after pending I/O.
  child.once('exit', () => setTimeout(() => setImmediate(close), drainMs).unref());
}
