import type { ChildProcess } from 'node:child_process';

/** How long something that a program has started may hold its output open after its end, ms. */
const drainMs = 200;

/** Let `close` of a child come soon after its `exit`, whatever it has left behind, and with all that it has printed itself. */
export function closeAfterExit(child: ChildProcess): void {
  const close = (): void => {
    child.stdout?.destroy();
    child.stderr?.destroy();
  };
  // On a busy machine the timer is due before the pipes have been read once. An immediate comes after that.
  child.once('exit', () => setTimeout(() => setImmediate(close), drainMs).unref());
}
