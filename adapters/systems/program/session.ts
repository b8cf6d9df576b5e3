import type { ClusterSpec, NodeId, Obstacle } from '../../../core/index.js';
import { messageOf, nodeSpec } from '../../../core/index.js';
import { closeAfterExit } from '../../shell/close-after-exit.js';
import { orUnknown } from '../failures.js';
import {
  type AdapterContext,
  type AdapterDependencies,
  callAdapter,
  resolveSecrets,
  settingsOf,
} from './adapter.js';
import type { Describe } from './describe.js';
import { testKeyPrefix } from './groups.js';
import { sessionVerb } from './protocol.js';
import {
  killProcessGroup,
  maxStderrChars,
  type ProgramCall,
  type CallResult,
  startProgram,
} from './run-program.js';

/*
 * Session mode keeps the adapter running and exchanges one JSON line per request and response. The probe uses
 * it to avoid starting a process for every write.
 */

interface Session {
  /**
   * Sends one request. Calls must not overlap. After a timeout the process is killed, because its late
   * response would be matched to the next request.
   */
  readonly send: (call: ProgramCall, signal: AbortSignal) => Promise<CallResult>;
  end(): void;
}

export function createSession({ secrets }: AdapterDependencies, cluster: ClusterSpec): Session {
  let current: SessionProcess | undefined;
  return {
    async send(call, signal) {
      if (!current?.isOpen()) {
        const settings = settingsOf(cluster);
        const [program = '', ...baseArgs] = settings.adapter;
        const env = await resolveSecrets(secrets, settings);
        signal.throwIfAborted();
        current = startSessionProcess(program, [...baseArgs, sessionVerb], env);
      }
      return current.send(call, signal);
    },
    end: () => current?.end('the adapter session was closed'),
  };
}

/**
 * Checks before a run that session mode works, because the probe could not write otherwise. A read that also
 * fails outside a session indicates a node problem and is not reported here.
 */
export async function checkSessionMode(
  adapter: AdapterContext,
  describe: Describe,
  node: NodeId | undefined,
): Promise<Obstacle[]> {
  const { cluster, ctx } = adapter;
  if (node === undefined || !(await describe(cluster, ctx)).verbs.includes(sessionVerb)) return [];
  const args = { prefix: `${testKeyPrefix(cluster, nodeSpec(cluster, node).group)}canary`, stale: true };
  const whyReadFails = async (session?: Session): Promise<string | undefined> => {
    const read = callAdapter(adapter, node, 'read', args, { by: session?.send }).finally(() =>
      session?.end(),
    );
    const result = await orUnknown(read, ctx);
    return result.kind === 'unknown' ? result.reason : undefined;
  };
  if ((await whyReadFails(createSession(adapter, cluster))) === undefined) return [];
  const failsWithoutSession = (await whyReadFails()) !== undefined;
  if (failsWithoutSession) return [];
  // Require a second failure in session mode, because the first may be due to a brief stall of the host.
  const reason = await whyReadFails(createSession(adapter, cluster));
  if (reason === undefined) return [];
  const remedy =
    'In session mode, make the adapter print and flush exactly one line per request. Send all other output to standard error.';
  return [{ code: 'REHEARSAL_FAILED', message: `the adapter failed in session mode: ${reason}`, remedy }];
}

interface SessionProcess {
  readonly send: Session['send'];
  isOpen(): boolean;
  end(reason: string): void;
}

function startSessionProcess(
  program: string,
  args: readonly string[],
  env: ProgramCall['env'],
): SessionProcess {
  const child = startProgram(program, args, env);
  let isOpen = true;
  let pending:
    { readonly maxOutputBytes: number; readonly respond: (result: CallResult) => void } | undefined;
  let [output, stderr] = ['', ''];
  const end = (reason: string): void => {
    // After the child has been reaped, its ID may belong to another process.
    if (isOpen && child.exitCode === null && child.signalCode === null) killProcessGroup(child.pid);
    isOpen = false;
    child.stdout.destroy();
    child.stderr.destroy();
    const tail = stderr.trim();
    pending?.respond({ kind: 'failed', reason: tail === '' ? reason : `${reason}; stderr: ${tail}` });
  };
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    const lineEnd = output.indexOf('\n');
    // Any extra output would misalign all later responses with their requests.
    if (!pending || (lineEnd !== -1 && lineEnd < output.length - 1))
      end('the adapter session printed more than one line for a request');
    else if (output.length > pending.maxOutputBytes)
      end(`the response exceeded ${pending.maxOutputBytes} bytes`);
    else if (lineEnd !== -1) {
      const line = output;
      pending.respond({ kind: 'answered', output: line });
      // If the line was not the response, the real response may still follow, so the process cannot be
      // reused.
      if (!line.trimStart().startsWith('{'))
        end('the adapter session printed a line that is not a JSON object');
    }
  });
  child.stderr
    .setEncoding('utf8')
    .on('data', (text: string) => (stderr = `${stderr}${text}`.slice(-maxStderrChars)));
  // Ignore a broken pipe, because the exit status is more informative.
  child.stdin.on('error', () => undefined);
  child.once('error', (error) => end(`could not run the adapter: ${messageOf(error)}`));
  child.once('close', (code, exitSignal) =>
    end(`the adapter session terminated with ${exitSignal ?? `exit code ${String(code)}`}`),
  );
  closeAfterExit(child);
  return {
    isOpen: () => isOpen && child.exitCode === null && child.signalCode === null,
    end,
    send: ({ input, timeoutMs, maxOutputBytes }, signal) =>
      new Promise((resolve) => {
        const timer = setTimeout(end, timeoutMs, `the adapter did not respond within ${timeoutMs} ms`);
        const abort = (): void => end('the call was canceled');
        signal.addEventListener('abort', abort, { once: true });
        const respond = (result: CallResult): void => {
          clearTimeout(timer);
          signal.removeEventListener('abort', abort);
          [pending, output, stderr] = [undefined, '', ''];
          resolve(result);
        };
        pending = { maxOutputBytes, respond };
        child.stdin.write(input);
      }),
  };
}
