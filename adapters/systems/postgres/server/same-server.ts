import { type EffectContext, type NodeHost, messageOf } from '../../../../core/index.js';
import { hostUnreadable } from '../../../../core/plan/refusals.js';

/*
 * Verifies that a node's address and its host configuration refer to the same server. Otherwise, rollgate
 * would query one server but stop or modify another.
 */

const pidFile = 'postmaster.pid';

/** An SQL expression that reads the connected server's PID file. It requires superuser privileges. */
export const pidFileSql = `pg_read_file('${pidFile}')`;

/**
 * Compares the connected server's postmaster.pid with the one in the data directory from the cluster file.
 * The first lines contain the PID, data directory, start time and port.
 * https://www.postgresql.org/docs/17/storage-file-layout.html
 * @param serverPidFile The contents of the file as read through SQL.
 * @returns The mismatch or read failure, or `undefined` if both files describe the same process.
 */
export async function findHostMismatch(
  host: NodeHost,
  serverPidFile: string,
  ctx: EffectContext,
): Promise<{ readonly message: string; readonly cause?: string } | undefined> {
  const prefix = `the server at ${host.node.address} is ${describeProcess(serverPidFile)}`;
  try {
    const hostProcess = await processOnHost(host, ctx);
    if (hostProcess === describeProcess(serverPidFile)) return undefined;
    const detail = hostProcess === undefined ? `has no ${pidFile}` : `belongs to ${hostProcess}`;
    return { message: `${prefix}, but the data directory of ${host.node.id} ${detail}` };
  } catch (error) {
    ctx.signal.throwIfAborted();
    return {
      message: `${prefix}, but rollgate could not verify that this process uses the data directory of ${host.node.id}: ${messageOf(error)}`,
      cause: hostUnreadable,
    };
  }
}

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
