import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { messageOf } from '../../core/index.js';
import { type Invocation, quoted } from './invocation.js';

export interface ScriptResult {
  readonly code: number;
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** A persistent POSIX shell on a host. It runs one script at a time, at the cost of one round trip each. */
export interface Shell {
  /**
   * Runs a script with `args` as its positional parameters.
   * @throws Error if the connection is lost or the timeout expires.
   */
  run(
    script: string,
    args: readonly string[],
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<ScriptResult>;
  readonly ended: boolean;
  /**
   * Resolves when the shell can run another script or has exited. Canceling a call leaves the shell open,
   * because reconnecting to a busy host can take longer than the timeout of the next attempt.
   */
  readonly free: Promise<void>;
  end(): void;
}

/** The shell exited before it returned a result, so the script may or may not have taken effect. */
export class ConnectionLost extends Error {
  override readonly name = 'ConnectionLost';
}

/** The limit accommodates a server binary, which is the largest output that rollgate reads. */
const maxOutputBytes = 128 * 1024 * 1024;

/** The number of trailing characters of standard error that a connection error includes. */
const maxErrorLength = 2000;

/**
 * Spawns a shell. Each script is written to its standard input and runs in a subshell. Random markers on both
 * output streams delimit the script's output, and the last marker on standard output carries the exit code.
 */
export function openShell({ program, args, env }: Invocation): Shell {
  const child = spawn(program, args, { env, stdio: ['pipe', 'pipe', 'pipe'] });
  // An idle shell must not keep the worker alive. While a script runs, its timeout timer does that.
  child.unref();
  for (const stream of [child.stdin, child.stdout, child.stderr]) (stream as unknown as Socket).unref();

  const state = { ended: undefined as string | undefined, out: [] as Buffer[], bytes: 0, err: '' };
  let wake: () => void = () => undefined;
  let free = Promise.resolve();
  child.stderr.on('data', (chunk: Buffer) => {
    state.err += chunk.toString();
    wake();
  });
  // Ignore EPIPE, because the `close` event reports why the shell exited.
  child.stdin.on('error', () => undefined);
  const markEnded = (reason: string): void => {
    state.ended ??= reason;
    wake();
  };
  child.once('error', (error) => markEnded(messageOf(error)));
  child.once('close', (code, signal) =>
    markEnded(
      signal ? `the shell was terminated by ${signal}` : `the shell exited with code ${String(code)}`,
    ),
  );
  const end = (reason = 'the worker closed the shell'): void => {
    markEnded(reason);
    child.kill();
  };

  child.stdout.on('data', (chunk: Buffer) => {
    state.out.push(chunk);
    state.bytes += chunk.length;
    if (state.bytes > maxOutputBytes) end(`the output exceeded ${maxOutputBytes} bytes`);
    wake();
  });

  return {
    get ended() {
      return state.ended !== undefined;
    },
    get free() {
      return free;
    },
    end: () => end(),
    async run(script, args, { timeoutMs, signal }) {
      signal.throwIfAborted();
      const marker = randomBytes(16).toString('hex');
      // Output before this marker, such as a login banner, is discarded.
      const begin = `${marker} begin\n`;
      const takeResult = (): ScriptResult | undefined => {
        const errorsEnd = state.err.indexOf(`${marker} end\n`);
        if (errorsEnd < 0) return undefined;
        const out = Buffer.concat(state.out);
        const endMarker = `\n${marker} end `;
        const outputEnd = out.lastIndexOf(endMarker);
        const lineEnd = outputEnd < 0 ? -1 : out.indexOf('\n', outputEnd + 1);
        if (lineEnd < 0) return undefined;
        const code = Number(out.subarray(outputEnd + endMarker.length, lineEnd).toString());
        const result = {
          code,
          stdout: out.subarray(out.indexOf(begin) + begin.length, outputEnd),
          stderr: state.err.slice(state.err.indexOf(begin) + begin.length, errorsEnd).trim(),
        };
        [state.out, state.bytes, state.err] = [[], 0, ''];
        return result;
      };
      const setArgs = ['set', '--', ...args.map(quoted)].join(' ');
      // The script reads from /dev/null, because the shell's own input carries the following scripts.
      child.stdin.write(
        `echo ${marker} begin; echo ${marker} begin >&2
(\n${setArgs}\n${script}\n) </dev/null; printf '\\n%s end %d\\n' ${marker} $?; echo ${marker} end >&2\n`,
      );
      let timedOut = false;
      const timer = setTimeout(() => {
        timedOut = true;
        wake();
      }, timeoutMs);
      const awaitResult = async (): Promise<ScriptResult> => {
        for (;;) {
          const result = takeResult();
          if (result) return result;
          if (state.ended !== undefined) {
            throw new ConnectionLost(
              `${state.err.replace(begin, '').trim().slice(-maxErrorLength) || 'connection closed'} (${state.ended})`,
            );
          }
          if (timedOut) {
            end();
            throw new Error(`timed out after ${timeoutMs} ms (the command may still be running on the host)`);
          }
          await new Promise<void>((done) => (wake = done));
        }
      };
      const result = awaitResult().finally(() => clearTimeout(timer));
      free = result.then(
        () => undefined,
        () => undefined,
      );
      return unlessAborted(result, signal, () => timer.unref());
    },
  };
}

async function unlessAborted<T>(result: Promise<T>, signal: AbortSignal, onAbort: () => void): Promise<T> {
  // One activity can query many hosts concurrently with the same signal.
  setMaxListeners(0, signal);
  let abort: () => void = () => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => {
      onAbort();
      reject(signal.reason as Error);
    };
    signal.addEventListener('abort', abort, { once: true });
  });
  try {
    return await Promise.race([result, aborted]);
  } finally {
    signal.removeEventListener('abort', abort);
  }
}
