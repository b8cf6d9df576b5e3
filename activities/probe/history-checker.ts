import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { Readable, type Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { z } from 'zod';
import { type Linearizability, messageOf } from '../../core/index.js';
import { tryParseJson } from '../../adapters/util/json.js';
import type { History, HistoryChecker, Operation } from './history.js';

interface HistoryCheckerOptions {
  /**
   * The path of the binary built from `lab/programs/linearizability`. Without it, the verdict is `unchecked`.
   */
  readonly program?: string;
  /** The time limit for the search. It defaults to 60 seconds. */
  readonly timeoutMs?: number;
}

/** The additional time that the checker gets to read the history and exit. */
const graceMs = 60_000;
/** The number of characters per write to the checker's standard input. */
const chunkLength = 16 * 1024;
const maxOutputLength = 64 * 1024;

const CheckerOutput = z.object({
  verdict: z.enum(['linearizable', 'violated', 'unknown']),
  operations: z.int().min(0),
  detail: z.string().optional(),
});

/**
 * Creates a function that checks whether the reads and writes of the probe were linearizable. It pipes them
 * as JSON lines to a binary that uses Porcupine (https://github.com/anishathalye/porcupine). If the binary
 * gives no verdict on the entire history, the result is `unchecked` with the reason.
 */
export function createHistoryChecker(options: HistoryCheckerOptions = {}): HistoryChecker {
  const { program: binary, timeoutMs = 60_000 } = options;
  return async (history, ctx) => {
    ctx.signal.throwIfAborted();
    const unchecked = async (reason: string): Promise<Linearizability> => ({
      verdict: 'unchecked',
      operations: await countOperations(history),
      registers: history.registers,
      reason,
    });
    if (binary === undefined) return unchecked('no linearizability checker is configured');
    ctx.heartbeat({ probe: 'checking linearizability' });
    const result = await runChecker(binary, timeoutMs, history, ctx.signal);
    if (result.kind === 'failed') return unchecked(`${binary} ${result.reason}`);
    const output = CheckerOutput.safeParse(tryParseJson(result.output)).data;
    if (!output) return unchecked(`could not parse the output of ${binary}`);
    if (output.operations !== result.sent) {
      return unchecked(`${binary} checked ${output.operations} of ${result.sent} operations`);
    }
    if (output.verdict === 'unknown')
      return unchecked(output.detail ?? `${binary} returned an inconclusive result`);
    return {
      verdict: output.verdict,
      operations: result.sent,
      registers: history.registers,
      reason: output.detail,
    };
  };
}

type CheckerResult =
  | { readonly kind: 'answered'; readonly output: string; readonly sent: number }
  | { readonly kind: 'failed'; readonly reason: string };

/**
 * Runs the checker binary until it exits or is killed.
 * @throws The error from reading the history, or the abort reason, after the process has exited.
 */
async function runChecker(
  binary: string,
  timeoutMs: number,
  history: History,
  signal: AbortSignal,
): Promise<CheckerResult> {
  const child = spawnChecker(binary, timeoutMs);
  if (child instanceof Error) return { kind: 'failed', reason: `could not be started: ${child.message}` };
  let sent = 0;
  let unreadable: { error: unknown } | undefined;
  async function* operations(): AsyncGenerator<Operation> {
    try {
      yield* history.operations;
    } catch (error) {
      unreadable = { error };
      throw error;
    }
  }
  async function* lines() {
    // `operations` is a separate generator so that a pipe error is not mistaken for an unreadable history.
    let text = '';
    for await (const operation of operations()) {
      sent += 1;
      text += `${JSON.stringify(operation)}\n`;
      if (text.length < chunkLength) continue;
      yield text;
      text = '';
    }
    yield text;
  }
  const timeout = new AbortController();
  const kill = (): void => void child.kill('SIGKILL');
  timeout.signal.addEventListener('abort', kill, { once: true });
  const timer = setTimeout(() => timeout.abort(), timeoutMs + graceMs);
  signal.addEventListener('abort', kill, { once: true });
  try {
    const ending = waitForExit(child);
    // Ignore a broken pipe here, because the exit status explains why the checker stopped reading.
    const sentAll = await pipeline(Readable.from(lines()), child.stdin).then(
      () => true,
      () => false,
    );
    if (unreadable) kill();
    const end = await ending;
    signal.throwIfAborted();
    if (unreadable) throw unreadable.error;
    if (timeout.signal.aborted)
      return { kind: 'failed', reason: `did not finish within ${timeoutMs + graceMs} ms` };
    if (end.kind === 'failed') return end;
    return sentAll
      ? { kind: 'answered', output: end.output, sent }
      : { kind: 'failed', reason: 'exited before reading all operations' };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', kill);
  }
}

type CheckerProcess = ChildProcessByStdio<Writable, Readable, Readable>;

/** `spawn` throws only some startup failures. The others arrive through the `error` event. */
function spawnChecker(binary: string, timeoutMs: number): CheckerProcess | Error {
  try {
    return spawn(binary, ['-timeout', `${timeoutMs}ms`], {
      // The worker's environment may contain secrets, and the checker does not need it.
      env: {},
      stdio: ['pipe', 'pipe', 'pipe'],
    });
  } catch (error) {
    return new Error(messageOf(error), { cause: error });
  }
}

function waitForExit(
  child: CheckerProcess,
): Promise<{ kind: 'answered'; output: string } | { kind: 'failed'; reason: string }> {
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (text: string) => {
      output[name] = (output[name] + text).slice(0, maxOutputLength);
    });
  }
  return new Promise((resolve) => {
    child.once('error', (error) =>
      resolve({ kind: 'failed', reason: `could not be started: ${messageOf(error)}` }),
    );
    child.once('close', (code, signal) => {
      if (code === 0) resolve({ kind: 'answered', output: output.stdout });
      const status = signal ? `was terminated by ${signal}` : `exited with code ${String(code)}`;
      const firstLine = output.stderr.trim().split('\n')[0] ?? '';
      resolve({ kind: 'failed', reason: firstLine === '' ? status : `${status}: ${firstLine}` });
    });
  });
}

async function countOperations({ operations }: History): Promise<number> {
  let count = 0;
  const iterator = operations[Symbol.asyncIterator]();
  while ((await iterator.next()).done !== true) count += 1;
  return count;
}
