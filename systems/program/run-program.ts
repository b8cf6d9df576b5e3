import { spawn } from 'node:child_process';
import { messageOf } from '../../core/index.js';
import { closeAfterExit } from '../../shell/last-output.js';

export interface ProgramCall {
  readonly program: string;
  readonly args: readonly string[];
  readonly input: string;
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  readonly mostBytes: number;
  /** It changes something: it ends in time, with what it has started, also when this process is frozen or has died. */
  readonly endsAlone?: boolean;
}

export type Said =
  | { readonly kind: 'answered'; readonly output: string }
  | { readonly kind: 'failed'; readonly reason: string };

/** Of what it says on standard error, characters: shortened once secrets have been taken out. */
export const keptWords = 16_384;

/** Nothing else of the worker's environment, which may hold the secrets of other clusters. */
const inherited = ['PATH', 'HOME', 'LANG', 'TZ', 'TMPDIR', 'SSL_CERT_FILE', 'SSL_CERT_DIR'];

/** `$1` seconds, then the program, which takes the place of this shell: the number of its group is its own. */
const guarded = `(sleep "$1"; kill -s KILL -- "-$$") </dev/null >/dev/null 2>&1 &
shift; exec "$@"`;

function commandOf({ program, args, timeoutMs, endsAlone }: ProgramCall): [string, readonly string[]] {
  if (endsAlone !== true) return [program, args];
  // Later than by ourselves, who can say why.
  const seconds = String(Math.ceil(timeoutMs / 1000) + 1);
  return ['/bin/sh', ['-c', guarded, 'rollgate', seconds, program, ...args]];
}

/** In a process group of its own, so that its children end with it. */
export const startProgram = (program: string, args: readonly string[], env: ProgramCall['env']) =>
  spawn(program, args, {
    env: { ...Object.fromEntries(inherited.map((name) => [name, process.env[name]])), ...env },
    detached: true,
    stdio: 'pipe',
  });

/** Run a program on this host to its end. One that takes or says too much is killed, with what it has started. */
export function runProgram(call: ProgramCall, signal: AbortSignal): Promise<Said> {
  return new Promise((resolve) => {
    const child = startProgram(...commandOf(call), call.env);
    const output: Buffer[] = [];
    let bytes = 0;
    let words = '';
    let reason: string | undefined;
    const kill = (why: string): void => {
      // Once it has been waited for, its number may be another process's.
      if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
      reason ??= why;
      process.kill(-child.pid, 'SIGKILL');
    };
    const timer = setTimeout(
      () => kill(`the adapter did not respond within ${call.timeoutMs} ms`),
      call.timeoutMs,
    );
    const abort = (): void => kill('the call was canceled');
    signal.addEventListener('abort', abort, { once: true });
    child.stdout.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= call.mostBytes) output.push(chunk);
      else kill(`the response exceeded ${call.mostBytes} bytes`);
    });
    child.stderr.on('data', (chunk: Buffer) => (words = `${words}${chunk.toString()}`.slice(-keptWords)));
    // One that does not read its input may have ended before it was written.
    child.stdin.on('error', () => undefined);
    child.stdin.end(call.input);
    const end = (said: Said): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
      resolve(said);
    };
    child.once('error', (error) =>
      end({ kind: 'failed', reason: `could not run the adapter: ${messageOf(error)}` }),
    );
    child.once('exit', () => {
      // The guard is in its group still, so that the number is nobody else's.
      if (call.endsAlone === true) endGroup(child.pid);
    });
    closeAfterExit(child);
    child.once('close', (code, ended) => {
      const last = words.trim();
      const how =
        reason ??
        (code === 0 ? undefined : `the adapter terminated with ${ended ?? `exit code ${String(code)}`}`);
      end(
        how === undefined
          ? { kind: 'answered', output: Buffer.concat(output).toString('utf8') }
          : { kind: 'failed', reason: last === '' ? how : `${how}; stderr: ${last}` },
      );
    });
  });
}

export function endGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // Nobody of it is left.
  }
}
