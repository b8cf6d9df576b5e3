#!/usr/bin/env node
import { exitCodes } from './print-error.js';
import { runCli } from './program.js';

const interrupt = new AbortController();
function trapSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      // A second signal exits immediately, without waiting for cleanup.
      if (interrupt.signal.aborted) process.exit(exitCodes.interrupted);
      interrupt.abort();
    });
  }
}
// A reader can close the pipe early, as in `rollgate list | head`. Treat that as an interrupt, so that the
// command can still revert its changes.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  interrupt.abort();
});

const code = await runCli(process.argv.slice(2), {
  stdout: process.stdout,
  stderr: process.stderr,
  env: process.env,
  signal: interrupt.signal,
  trapSignals,
  createClient: async (...args) => (await import('../rollgate-client.js')).createClientWith(...args),
  ...(process.stdin.isTTY && {
    async ask(question: string, signal: AbortSignal = interrupt.signal) {
      const { createInterface } = await import('node:readline/promises');
      const terminal = createInterface({ input: process.stdin, output: process.stderr });
      // Readline intercepts Ctrl-C and Ctrl-D, which would otherwise leave the question unanswered.
      const cancel = (): void => interrupt.abort();
      terminal.on('SIGINT', cancel).on('close', cancel);
      try {
        return await terminal.question(question, { signal: AbortSignal.any([interrupt.signal, signal]) });
      } finally {
        terminal.off('close', cancel).close();
      }
    },
  }),
});
// Flush standard output. Writes to a pipe can be asynchronous, so exiting could truncate long output.
if (!process.stdout.errored) await new Promise<void>((done) => process.stdout.write('', () => done()));
// An interrupt caused by a closed pipe counts as success. Any other failure keeps its exit code.
process.exitCode = process.stdout.errored && code === exitCodes.interrupted ? exitCodes.done : code;
// Exit explicitly, because an interrupted request could keep the event loop alive.
process.exit();
