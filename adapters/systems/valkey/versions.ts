import { posix } from 'node:path';
import { z } from 'zod';
import { type DataSystem, type NodeId, nodeSpec, RollgateError } from '../../../core/index.js';
import { compareVersions, sharesFormat } from '../../../core/plan/version-path.js';
import { launch, serviceUnknown } from '../program/launch.js';
import { asProgram } from './adapter.js';
import type { Product, Valkey } from './context.js';
import { hostOf, readRecord, recordFile, runOnHost } from './host-files.js';
import { readConfig, readReachable, type Server, solePrimary } from './server.js';
import type { Fields } from './connection.js';

/*
 * A release series can change the RDB format, which is used on disk and for a full resynchronization, or the syntax
 * that `CONFIG REWRITE` writes. An older series is therefore assumed to read neither, unless it is listed as
 * compatible. A replica can still be rolled back without its data, as long as the primary runs the older series.
 */

export const versionRules = (product: Product): DataSystem['versionRules'] => ({
  seriesDepth: 2,
  step: 'any-series',
  reversible: 'within-series',
  compatible: product === 'valkey' ? [['9.0', '9.1']] : [],
  // No version is out of reach.
  beyond: { code: 'VERSION_TOO_FAR', reason: '', remedy: '', source: '' },
  rows: [],
});

export const canRead = ({ product }: Valkey, reader: string, writer: string): boolean =>
  compareVersions(reader, writer) >= 0 || sharesFormat(reader, writer, versionRules(product));

/** A node's files, and the last version that may have written them. */
const Files = z.object({
  version: z.string(),
  config: z.string(),
  directory: z.string(),
  rdb: z.string(),
  aof: z.string(),
  aofDirectory: z.string().default('appendonlydir'),
  /** The memory limit before a run first stopped the node. */
  memory: z.object({ runId: z.string(), limit: z.string() }).optional(),
});

export const memoryLimitOf = (info: Fields): string =>
  [info['maxmemory'], info['maxmemory_policy']].join(' ');

/** Returns `undefined` unless the current run has drained the node. */
export async function readOriginalLimit(v: Valkey, node: NodeId): Promise<string | undefined> {
  const { memory } = (await readRecord(v, node, recordFile(v, node, 'files'), Files)) ?? {};
  return memory?.runId === v.ctx.runId ? memory.limit : undefined;
}

/** Records the files of a node before it stops, because only the running server reports them. */
export async function recordFiles(v: Valkey, { id, version, info }: Server): Promise<void> {
  const { dir, dbfilename, appendfilename, appenddirname } = await v.onNode(id, (call) =>
    readConfig(call, 'dir', 'dbfilename', 'appendfilename', 'appenddirname'),
  );
  const files = Files.parse({
    version,
    config: info['config_file'],
    directory: dir,
    rdb: dbfilename,
    aof: appendfilename,
    aofDirectory: appenddirname,
    memory: { runId: v.ctx.runId, limit: (await readOriginalLimit(v, id)) ?? memoryLimitOf(info) },
  });
  await hostOf(v, id).files.write(recordFile(v, id, 'files'), JSON.stringify(files), v.ctx);
}

/** Prepares the files of a stopped replica for a version. Data that the version cannot read is renamed, never deleted. */
export async function prepareFiles(v: Valkey, node: NodeId, version: string): Promise<void> {
  const files = await readRecord(v, node, recordFile(v, node, 'files'), Files);
  if (!files || files.version === version) return;
  const host = hostOf(v, node);
  const status = await host.lifecycle.status(launch(asProgram(v.product, v.cluster), node), v.ctx);
  if (status.kind !== 'stopped')
    throw serviceUnknown(node, status.kind === 'unknown' ? status.reason : 'the server is still running');
  await host.lock.claim(v.ctx);
  if (!canRead(v, version, files.version)) {
    const error = await findResyncError(v, node, version);
    if (error) throw error;
    const suffix = `rollgate-${files.version}-${Date.now()}`;
    for (const path of await findOwnData(v, node, files))
      await runOnHost(v, node, 'mv', '-T', path, `${path}.${suffix}`);
  }
  // Valkey 9.1 writes the default ACL rule `alldbs`, with which earlier versions do not start.
  const isLeaving91 =
    v.product === 'valkey' &&
    compareVersions(files.version, '9.1') >= 0 &&
    compareVersions(version, '9.1') < 0;
  if (
    isLeaving91 &&
    files.config !== '' &&
    (await runOnHost(v, node, 'grep', '-q', '^user .* alldbs', files.config)) !== undefined
  )
    await runOnHost(v, node, 'sed', '-i', '--follow-symlinks', '/^user /s/ alldbs\\b//g', files.config);
  await host.files.write(recordFile(v, node, 'files'), JSON.stringify({ ...files, version }), v.ctx);
}

/** Several servers can share both directories, so the files are selected by name. */
async function findOwnData(
  v: Valkey,
  node: NodeId,
  { directory, rdb, aof, aofDirectory }: z.infer<typeof Files>,
): Promise<string[]> {
  const parts = ['manifest', '*.base.rdb', '*.base.aof', '*.incr.aof'].map(
    (part) => `${aofDirectory}/${aof}.${part}`,
  );
  const tests = [rdb, aof, ...parts].flatMap((name) => ['-o', '-path', posix.join(directory, name)]);
  const skipUnreadable = ['!', '-readable', '-prune', '-false'];
  const found = await runOnHost(
    v,
    node,
    'find',
    '-L',
    directory,
    '-maxdepth',
    '2',
    ...skipUnreadable,
    ...tests,
  );
  return (found ?? '').split('\n').filter(Boolean);
}

/** Returns an error unless the group has another node as its primary, whose data the version can read. */
export async function findResyncError(
  v: Valkey,
  node: NodeId,
  version: string,
): Promise<RollgateError | undefined> {
  const primary = solePrimary(await readReachable(v, nodeSpec(v.cluster, node).group));
  if (primary && primary.id !== node && canRead(v, version, primary.version)) return undefined;
  return new RollgateError(
    'SYSTEM_REFUSED',
    `cannot return ${node} to ${version}, which requires a full resynchronization: ${primary ? `primary ${primary.id} runs ${primary.version}` : 'the group does not have exactly one reachable primary'}`,
    `If no primary runs ${version} anymore, abort the run and complete the upgrade.`,
  );
}
