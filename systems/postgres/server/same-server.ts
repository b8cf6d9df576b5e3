import { type EffectContext, type NodeHost, messageOf } from '../../../core/index.js';
import { hostUnreadable } from '../../../core/plan/refusals.js';

const pidFile = 'postmaster.pid';

/** The file as the server that answers reads it, in SQL; a superuser may. */
export const readPidFile = `pg_read_file('${pidFile}')`;

/**
 * The first lines of postmaster.pid are process, data directory, start and port. The server reads the file in the
 * directory that it works in, the host in the one that the cluster file names.
 * https://www.postgresql.org/docs/17/storage-file-layout.html
 *
 * @param seen what the server has read
 * @returns why the host would not stop the server that answers, or write its data; `undefined`: it would
 */
export async function findHostMismatch(
  host: NodeHost,
  seen: string,
  ctx: EffectContext,
): Promise<{ readonly message: string; readonly cause?: string } | undefined> {
  const answers = `the server at ${host.node.address} is ${describeProcess(seen)}`;
  try {
    const found = await processOnHost(host, ctx);
    if (found === describeProcess(seen)) return undefined;
    const there = found === undefined ? `has no ${pidFile}` : `belongs to ${found}`;
    return { message: `${answers}, but the data directory of ${host.node.id} ${there}` };
  } catch (error) {
    ctx.signal.throwIfAborted();
    return {
      message: `${answers}, but rollgate could not verify that this process uses the data directory of ${host.node.id}: ${messageOf(error)}`,
      cause: hostUnreadable,
    };
  }
}

/** The message of {@link findHostMismatch}. */
export const whyNotOnHost = async (
  ...input: Parameters<typeof findHostMismatch>
): Promise<string | undefined> => (await findHostMismatch(...input))?.message;

/** The postmaster of the node's data directory, or `undefined` if there is none. */
export async function processOnHost(host: NodeHost, ctx: EffectContext): Promise<string | undefined> {
  const file = await host.files.read(pidFile, ctx);
  return file && describeProcess(file.toString('utf8'));
}

export function describeProcess(text: string): string {
  const [pid = '', directory = '', started = '', port = ''] = text.split('\n').map((l) => l.trim());
  return `process ${pid} in ${directory} (port ${port}, started ${new Date(Number(started) * 1000).toISOString()})`;
}
