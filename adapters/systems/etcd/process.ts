import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import {
  type ClusterSpec,
  type EffectContext,
  type NodeHost,
  type HostStatus,
  type NodeId,
  RollgateError,
} from '../../../core/index.js';
import { launch } from './launch.js';
import { DataDirectory } from '../data-directory.js';

export async function requireProcess(
  host: NodeHost,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<Extract<HostStatus, { kind: 'running' }>> {
  const status = await host.lifecycle.status(launch(cluster, host.node.id), ctx);
  if (status.kind === 'running') return status;
  throw new Error(
    status.kind === 'unknown' ? status.reason : `no etcd process was found for ${host.node.id} on its host`,
  );
}

/** Finds an etcd process that rollgate did not start on the worker's host, by the files that it has open. Linux only. */
export async function findUnmanagedProcess({ node }: NodeHost): Promise<number | undefined> {
  const directory = node.host.kind === 'local' ? DataDirectory.parse(node.host) : undefined;
  // A new member has no data. Any process can exit during the search, or belong to another user.
  const missing = (): undefined => undefined;
  const member = directory && (await realpath(`${directory}/member`).catch(missing));
  if (!member) return undefined;
  for (const pid of (await readdir('/proc')).map(Number).filter(Number.isInteger)) {
    if (!(await readFile(`/proc/${pid}/comm`, 'utf8').catch(missing))?.startsWith('etcd')) continue;
    for (const fd of (await readdir(`/proc/${pid}/fd`).catch(missing)) ?? [])
      if ((await readlink(`/proc/${pid}/fd/${fd}`).catch(missing))?.startsWith(`${member}/`)) return pid;
  }
  return undefined;
}

/**
 * Finds the WAL directory from the files that the process has open. Returns undefined if no WAL file is open.
 */
export async function findWalDirectory(
  host: NodeHost,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<string | undefined> {
  const { pid } = await requireProcess(host, cluster, ctx);
  const openFiles = await runOnHost(host, ['ls', '-l', `/proc/${pid}/fd`], ctx);
  return /-> (\/.*)\/[0-9a-f]+-[0-9a-f]+\.wal$/m.exec(openFiles)?.[1];
}

export async function runOnHost(
  host: NodeHost,
  [executable, ...args]: readonly [string, ...string[]],
  ctx: EffectContext,
): Promise<string> {
  const tool = { artifact: '/bin', executable, args, timeoutMs: 10_000 };
  const { code, stdout, stderr } = await host.exec.run(tool, ctx);
  if (code === 0) return stdout;
  throw new Error(`${[executable, ...args].join(' ')} failed with exit code ${code}: ${stderr.trim()}`);
}

export const processUnknown = (node: NodeId, reason: string): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `${node}: ${reason}`,
    `Make sure that the worker can inspect the etcd process on the host of ${node}, then retry.`,
  );
