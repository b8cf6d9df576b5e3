import type { ClusterSpec, NodeId, Obstacle } from '../../core/index.js';
import { messageOf, nodeSpec } from '../../core/index.js';
import { closeAfterExit } from '../../shell/last-output.js';
import { orUnknown } from '../failures.js';
import {
  type AdapterContext,
  type AdapterDependencies,
  callAdapter,
  resolved,
  settingsOf,
} from './adapter.js';
import type { Describe } from './describe.js';
import { ownKeys } from './groups.js';
import { sessionVerb } from './protocol.js';
import { endGroup, keptWords, type ProgramCall, type Said, startProgram } from './run-program.js';

interface Session {
  /** One question at a time. A process that has left one unanswered is ended: its late answer would be taken for the next one's. */
  readonly ask: (call: ProgramCall, signal: AbortSignal) => Promise<Said>;
  end(): void;
}

/** One process of the adapter for all questions of a client, started when the first one comes and whenever it has ended. */
export function createSession({ secrets }: AdapterDependencies, cluster: ClusterSpec): Session {
  let talk: Talk | undefined;
  return {
    async ask(call, signal) {
      if (!talk?.isOpen()) {
        const settings = settingsOf(cluster);
        const [program = '', ...words] = settings.adapter;
        const env = await resolved(secrets, settings);
        signal.throwIfAborted();
        talk = startTalk(program, [...words, sessionVerb], env);
      }
      return talk.ask(call, signal);
    },
    end: () => talk?.end('the adapter session was closed'),
  };
}

/** A read that a process of its own answers, and a session does not: the probe would never write. What fails both ways is the node's. */
export async function rehearseSession(
  adapter: AdapterContext,
  describe: Describe,
  node: NodeId | undefined,
): Promise<Obstacle[]> {
  const { cluster, ctx } = adapter;
  if (node === undefined || !(await describe(cluster, ctx)).verbs.includes(sessionVerb)) return [];
  const args = { prefix: `${ownKeys(cluster, nodeSpec(cluster, node).group)}canary`, stale: true };
  const failure = async (by?: Session): Promise<string | undefined> => {
    const read = callAdapter(adapter, node, 'read', args, { by: by?.ask }).finally(() => by?.end());
    const result = await orUnknown(read, ctx);
    return result.kind === 'unknown' ? result.reason : undefined;
  };
  const inSession = () => failure(createSession(adapter, cluster));
  // Twice: the machine may have stood still for the first.
  const why =
    (await inSession()) !== undefined && (await failure()) === undefined ? await inSession() : undefined;
  const remedy =
    'In session mode, make the adapter print and flush exactly one line per request. Send all other output to standard error.';
  return why === undefined
    ? []
    : [{ code: 'REHEARSAL_FAILED', message: `the adapter failed in session mode: ${why}`, remedy }];
}

interface Talk {
  readonly ask: Session['ask'];
  isOpen(): boolean;
  end(why: string): void;
}

function startTalk(program: string, args: readonly string[], env: ProgramCall['env']): Talk {
  const child = startProgram(program, args, env);
  let isOpen = true;
  let asked: { readonly mostBytes: number; readonly answer: (said: Said) => void } | undefined;
  let [output, words] = ['', ''];
  const end = (why: string): void => {
    // Once it has been waited for, its number may be another process's.
    if (isOpen && child.exitCode === null && child.signalCode === null) endGroup(child.pid);
    isOpen = false;
    child.stdout.destroy();
    child.stderr.destroy();
    const last = words.trim();
    asked?.answer({ kind: 'failed', reason: last === '' ? why : `${why}; stderr: ${last}` });
  };
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    const lineEnd = output.indexOf('\n');
    // Whatever is said beyond one line for one question would shift every answer after it.
    if (!asked || (lineEnd !== -1 && lineEnd < output.length - 1))
      end('the adapter session printed more than one line for a request');
    else if (output.length > asked.mostBytes) end(`the response exceeded ${asked.mostBytes} bytes`);
    else if (lineEnd !== -1) {
      const line = output;
      asked.answer({ kind: 'answered', output: line });
      // Words that are no answer: the answer may still follow.
      if (!line.trimStart().startsWith('{'))
        end('the adapter session printed a line that is not a JSON object');
    }
  });
  child.stderr
    .setEncoding('utf8')
    .on('data', (text: string) => (words = `${words}${text}`.slice(-keptWords)));
  // Its end says more than the broken pipe.
  child.stdin.on('error', () => undefined);
  child.once('error', (error) => end(`could not run the adapter: ${messageOf(error)}`));
  child.once('close', (code, by) =>
    end(`the adapter session terminated with ${by ?? `exit code ${String(code)}`}`),
  );
  closeAfterExit(child);
  return {
    isOpen: () => isOpen && child.exitCode === null && child.signalCode === null,
    end,
    ask: ({ input, timeoutMs, mostBytes }, signal) =>
      new Promise((resolve) => {
        const timer = setTimeout(end, timeoutMs, `the adapter did not respond within ${timeoutMs} ms`);
        const abort = (): void => end('the call was canceled');
        signal.addEventListener('abort', abort, { once: true });
        const answer = (said: Said): void => {
          clearTimeout(timer);
          signal.removeEventListener('abort', abort);
          [asked, output, words] = [undefined, '', ''];
          resolve(said);
        };
        asked = { mostBytes, answer };
        child.stdin.write(input);
      }),
  };
}
