import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { dirname, join } from 'node:path';
import { samplePgDump } from '../../../lab/postgres/binaries.js';
import { sleepUnlessAborted } from '../../../adapters/util/poll.js';

export interface ConsumerOptions {
  /** The candidate servers. The consumer connects to the one that accepts writes. */
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  readonly database: string;
  readonly user: string;
  readonly password?: string;
  /** An existing slot. */
  readonly slot: string;
  /** Required for a `pgoutput` slot. */
  readonly publication?: string;
}

export const tokensIn = (text: string): number[] =>
  [...text.matchAll(/<token (\d+)>/g)].map(([, n]) => Number(n));

/**
 * Runs `pg_recvlogical`, and restarts it whenever it is disconnected.
 * @param confirmSeconds replaces the default intervals and application name, so that a cutover waits for a confirmation
 */
export async function startRecvlogical(
  { servers, database, user, password, slot, publication }: ConsumerOptions,
  confirmSeconds?: number,
) {
  const binary = join(dirname(await samplePgDump()), 'pg_recvlogical');
  const options =
    publication === undefined ? [] : ['-o', 'proto_version=1', '-o', `publication_names=${publication}`];
  if (confirmSeconds !== undefined) options.push('-F', String(confirmSeconds), '-s', String(confirmSeconds));
  const stopped = new AbortController();
  const received = { output: '', errors: '', sessions: [] as string[] };
  const run = async (): Promise<void> => {
    do {
      // libpq does not try the next host after a rejected login.
      for (const { host, port } of servers) {
        if (stopped.signal.aborted) return;
        const args = ['-h', host, '-p', String(port), '-d', database, '-U', user, '-S', slot, ...options];
        const child = spawn(binary, [...args, '--start', '--no-loop', '-w', '-f', '-'], {
          env: {
            PGPASSWORD: password,
            ...(confirmSeconds !== undefined && { PGAPPNAME: 'consumer' }),
            PGTARGETSESSIONATTRS: 'read-write',
          },
        });
        const kill = () => child.kill('SIGKILL');
        stopped.signal.addEventListener('abort', kill);
        child.stdout.on('data', (data: Buffer) => (received.output += data.toString('latin1')));
        child.stderr.on('data', (data: Buffer) => (received.errors += data.toString()));
        const start = received.output.length;
        await once(child, 'close');
        const tokens = tokensIn(received.output.slice(start));
        if (tokens.length > 0)
          received.sessions.push(
            `${new Date().toISOString()} port ${port}, tokens ${tokens[0]} to ${tokens.at(-1)}: ${received.errors.slice(-200)}`,
          );
        stopped.signal.removeEventListener('abort', kill);
      }
    } while (await sleepUnlessAborted(300, stopped.signal));
  };
  const running = run();
  return {
    received,
    /** Returns each `n` for which a text value `<token n>` was received, in order and with any duplicates. */
    tokens: (): number[] => tokensIn(received.output),
    async stop(): Promise<void> {
      stopped.abort();
      await running;
    },
  };
}
