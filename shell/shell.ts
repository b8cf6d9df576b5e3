import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { messageOf } from '../core/index.js';
import { type Invocation, quoted } from './reach.js';

export interface Answer {
  readonly code: number;
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** A POSIX shell on a machine that stays open, so that a script costs one round trip. It runs one at a time. */
export interface Shell {
  /** @param args `$1`, `$2` ... of the script. @throws Error when the connection ends, or after `timeoutMs` */
  run(
    script: string,
    args: readonly string[],
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer>;
  readonly ended: boolean;
  /**
   * When it can run the next script, or has ended. Whoever asked may have left before: the connection is kept, because on a
   * busy machine a new one can take longer than the next attempt has.
   */
  readonly free: Promise<void>;
  end(): void;
}

/** Whether anything came of what was asked for is not known. */
export class ConnectionLost extends Error {
  override readonly name = 'ConnectionLost';
}

/** The largest thing that is ever fetched is a program. */
const mostBytes = 128 * 1024 * 1024;

/** The end of what a connection has said when it ended. */
const keptWords = 2000;

export function openShell({ program, args, env }: Invocation): Shell {
  const child = spawn(program, args, { env, stdio: ['pipe', 'pipe', 'pipe'] });
  // It must not keep our process from ending; whoever waits for an answer has a timer that does.
  child.unref();
  for (const stream of [child.stdin, child.stdout, child.stderr]) (stream as unknown as Socket).unref();

  const state = { ended: undefined as string | undefined, out: [] as Buffer[], bytes: 0, err: '' };
  let wake: () => void = () => undefined;
  let free = Promise.resolve();
  child.stderr.on('data', (chunk: Buffer) => {
    state.err += chunk.toString();
    wake();
  });
  child.stdin.on('error', () => undefined);
  const over = (how: string): void => {
    state.ended ??= how;
    wake();
  };
  child.once('error', (error) => over(messageOf(error)));
  child.once('close', (code, signal) =>
    over(signal ? `the shell was terminated by ${signal}` : `the shell exited with code ${String(code)}`),
  );
  const end = (why = 'the worker closed the shell'): void => {
    over(why);
    child.kill();
  };

  child.stdout.on('data', (chunk: Buffer) => {
    state.out.push(chunk);
    state.bytes += chunk.length;
    if (state.bytes > mostBytes) end(`the output exceeded ${mostBytes} bytes`);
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
      const mark = randomBytes(16).toString('hex');
      // A login shell may greet before it runs anything.
      const begin = `${mark} begin\n`;
      const take = (): Answer | undefined => {
        const errorsEnd = state.err.indexOf(`${mark} end\n`);
        if (errorsEnd < 0) return undefined;
        const out = Buffer.concat(state.out);
        const last = `\n${mark} end `;
        const at = out.lastIndexOf(last);
        const close = at < 0 ? -1 : out.indexOf('\n', at + 1);
        if (close < 0) return undefined;
        const code = Number(out.subarray(at + last.length, close).toString());
        const answer = {
          code,
          stdout: out.subarray(out.indexOf(begin) + begin.length, at),
          stderr: state.err.slice(state.err.indexOf(begin) + begin.length, errorsEnd).trim(),
        };
        [state.out, state.bytes, state.err] = [[], 0, ''];
        return answer;
      };
      const words = ['set', '--', ...args.map(quoted)].join(' ');
      child.stdin.write(
        `echo ${mark} begin; echo ${mark} begin >&2
(\n${words}\n${script}\n) </dev/null; printf '\\n%s end %d\\n' ${mark} $?; echo ${mark} end >&2\n`,
      );
      let isLate = false;
      const timer = setTimeout(() => {
        isLate = true;
        wake();
      }, timeoutMs);
      const answered = async (): Promise<Answer> => {
        for (;;) {
          const answer = take();
          if (answer) return answer;
          if (state.ended !== undefined) {
            throw new ConnectionLost(
              `${state.err.replace(begin, '').trim().slice(-keptWords) || 'connection closed'} (${state.ended})`,
            );
          }
          if (isLate) {
            end();
            throw new Error(`timed out after ${timeoutMs} ms (the command may still be running on the host)`);
          }
          await new Promise<void>((done) => (wake = done));
        }
      };
      const answer = answered().finally(() => clearTimeout(timer));
      free = answer.then(
        () => undefined,
        () => undefined,
      );
      return unlessAborted(answer, signal, () => timer.unref());
    },
  };
}

async function unlessAborted<T>(answer: Promise<T>, signal: AbortSignal, leave: () => void): Promise<T> {
  // One effect may ask many machines at once.
  setMaxListeners(0, signal);
  let abort: () => void = () => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => {
      leave();
      reject(signal.reason as Error);
    };
    signal.addEventListener('abort', abort, { once: true });
  });
  try {
    return await Promise.race([answer, aborted]);
  } finally {
    signal.removeEventListener('abort', abort);
  }
}
