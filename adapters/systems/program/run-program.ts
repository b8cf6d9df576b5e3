import { spawn } from 'node:child_process';
import { messageOf } from '../../../core/index.js';
import { closeAfterExit } from '../../shell/close-after-exit.js';

export interface ProgramCall {
  readonly program: string;
  readonly args: readonly string[];
  readonly input: string;
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  readonly maxOutputBytes: number;
  /**
   * Kills the process group after the timeout even if the worker stalls or crashes, so that a change cannot
   * take effect late.
   */
  readonly killOnDeadline?: boolean;
}

export type CallResult =
  | { readonly kind: 'answered'; readonly output: string }
  | { readonly kind: 'failed'; readonly reason: string };

/**
 * The number of trailing characters of standard error to keep. The caller shortens them further after
 * redacting secrets.
 */
export const maxStderrChars = 16_384;

/**
 * The adapter inherits only these variables, because the worker's environment may contain other clusters'
 * secrets.
 */
const inheritedVariables = ['PATH', 'HOME', 'LANG', 'TZ', 'TMPDIR', 'SSL_CERT_FILE', 'SSL_CERT_DIR'];

/**
 * Starts a watchdog that kills the process group after `$1` seconds. The adapter then replaces the shell, so
 * `$$` is both its process ID and its group ID.
 */
const watchdogScript = `(sleep "$1"; kill -s KILL -- "-$$") </dev/null >/dev/null 2>&1 &
shift; exec "$@"`;

function buildCommand({
  program,
  args,
  timeoutMs,
  killOnDeadline,
}: ProgramCall): [string, readonly string[]] {
  if (killOnDeadline !== true) return [program, args];
  // Let the worker's own timer fire first, because it can report the reason.
  const seconds = String(Math.ceil(timeoutMs / 1000) + 1);
  return ['/bin/sh', ['-uc', watchdogScript, 'rollgate', seconds, program, ...args]];
}

/** Starts the adapter in its own process group, so that it can be killed together with its children. */
export const startProgram = (program: string, args: readonly string[], env: ProgramCall['env']) =>
  spawn(program, args, {
    env: { ...Object.fromEntries(inheritedVariables.map((name) => [name, process.env[name]])), ...env },
    detached: true,
    stdio: 'pipe',
  });

/**
 * Runs the adapter until it exits. Its process group is killed on timeout, excessive output or cancellation.
 */
export function runProgram(call: ProgramCall, signal: AbortSignal): Promise<CallResult> {
  return new Promise((resolve) => {
    const child = startProgram(...buildCommand(call), call.env);
    const output: Buffer[] = [];
    let bytes = 0;
    let stderr = '';
    let reason: string | undefined;
    const kill = (cause: string): void => {
      // After the child has been reaped, its ID may belong to another process.
      if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
      reason ??= cause;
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
      if (bytes <= call.maxOutputBytes) output.push(chunk);
      else kill(`the response exceeded ${call.maxOutputBytes} bytes`);
    });
    child.stderr.on(
      'data',
      (chunk: Buffer) => (stderr = `${stderr}${chunk.toString()}`.slice(-maxStderrChars)),
    );
    // Ignore a broken pipe, because the adapter may exit without reading its input.
    child.stdin.on('error', () => undefined);
    child.stdin.end(call.input);
    const finish = (result: CallResult): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
      resolve(result);
    };
    child.once('error', (error) =>
      finish({ kind: 'failed', reason: `could not run the adapter: ${messageOf(error)}` }),
    );
    child.once('exit', () => {
      // The watchdog is still in the process group, so the group ID cannot have been reused.
      if (call.killOnDeadline === true) killProcessGroup(child.pid);
    });
    closeAfterExit(child);
    child.once('close', (code, exitSignal) => {
      const tail = stderr.trim();
      const failure =
        reason ??
        (code === 0 ? undefined : `the adapter terminated with ${exitSignal ?? `exit code ${String(code)}`}`);
      finish(
        failure === undefined
          ? { kind: 'answered', output: Buffer.concat(output).toString('utf8') }
          : { kind: 'failed', reason: tail === '' ? failure : `${failure}; stderr: ${tail}` },
      );
    });
  });
}

export function killProcessGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The process group no longer exists.
  }
}
