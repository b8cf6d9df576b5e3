import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, rm, stat } from 'node:fs/promises';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeHost, NodeId } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import type { EtcdContext } from '../context.js';
import { artifactAbsent } from './private-member.js';

/** Of the SHA-256 that follows the data. */
const digestBytes = 32;
/** The data are pages; etcdutl knows by this that a digest follows (`hasChecksum` in etcdutl/snapshot/v3_snapshot.go). */
const sectorBytes = 512;
/** Between two parts of the stream. */
const silenceMs = 30_000;

const Part = z.looseObject({ blob: z.base64().default(''), remaining_bytes: z.coerce.number().default(0) });

export interface SnapshotFile {
  readonly bytes: number;
  /** Of the whole file. */
  readonly sha256: string;
}

/**
 * Stream a snapshot from one member to `path`, flushed and complete:
 * https://etcd.io/docs/v3.6/op-guide/recovery/#snapshotting-the-keyspace.
 * @throws Error when what came is not a whole snapshot; nothing is left at `path` then
 */
export async function fetchSnapshot(
  { client, cluster, ctx }: EtcdContext,
  node: NodeId,
  path: string,
): Promise<SnapshotFile> {
  await rm(path, { force: true });
  // It holds everything that the cluster does.
  const file = await open(path, 'wx', 0o600);
  try {
    try {
      let bytes = 0;
      const options = { signal: ctx.signal, timeoutMs: silenceMs };
      for await (const part of client.stream(cluster, node, '/v3/maintenance/snapshot', {}, Part, options)) {
        const blob = Buffer.from(part.blob, 'base64');
        await file.writeFile(blob);
        bytes += blob.length;
        ctx.heartbeat({ from: node, bytes, remaining: part.remaining_bytes });
      }
      await file.sync();
    } finally {
      await file.close();
    }
    return await inspectSnapshot(path, ctx);
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}

/** @throws Error when it is not a whole snapshot */
async function inspectSnapshot(path: string, ctx: EffectContext): Promise<SnapshotFile> {
  const { size } = await stat(path);
  const dataBytes = size - digestBytes;
  if (dataBytes <= 0 || dataBytes % sectorBytes !== 0) {
    throw new Error(
      `snapshot ${path} is incomplete: it has ${size} bytes (expected a multiple of ${sectorBytes} bytes, plus a ${digestBytes}-byte checksum)`,
    );
  }
  const whole = createHash('sha256');
  const data = createHash('sha256');
  let read = 0;
  let tail = Buffer.alloc(0);
  for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024 })) {
    const part = chunk as Buffer;
    whole.update(part);
    const ofData = Math.max(0, Math.min(part.length, dataBytes - read));
    data.update(part.subarray(0, ofData));
    tail = Buffer.concat([tail, part.subarray(ofData)]);
    read += part.length;
    ctx.signal.throwIfAborted();
    ctx.heartbeat({ checking: path, bytes: read });
  }
  const found = data.digest();
  if (!found.equals(tail)) {
    throw new Error(
      `checksum mismatch in snapshot ${path}: stored ${tail.toString('hex')}, computed ${found.toString('hex')}`,
    );
  }
  return { bytes: size, sha256: whole.digest('hex') };
}

/** Where etcdutl runs: as the user of `node`, on its host. */
export interface Etcdutl {
  readonly host: NodeHost;
  readonly cluster: ClusterSpec;
  readonly version: string;
}

const baseMs = 60_000;
/** It reads and hashes everything; slower than this per second is a disk in trouble. */
const bytesPerSecond = 10 * 1024 * 1024;

export const toolTimeoutMs = (bytes: number): number => baseMs + Math.ceil(bytes / bytesPerSecond) * 1000;

const DbStatus = z.looseObject({
  revision: z.number(),
  /** Of the data; empty before 3.6. */
  version: z.string().default(''),
});
type DbStatus = z.infer<typeof DbStatus>;

/**
 * Check the b+tree of a snapshot or of a member's `snap/db` and read its last revision. It is opened for reading
 * only, and it waits as long as a running etcd has it open: then it is timed out, HOST_UNKNOWN.
 * Its count of keys is not used: before 3.6 it counts the entries of all buckets, members among them.
 * https://etcd.io/docs/v3.6/op-guide/recovery/#snapshotting-the-keyspace
 * @throws SYSTEM_REFUSED with its words when the file is damaged, HOST_UNKNOWN
 */
export async function dbStatus(
  tool: Etcdutl,
  path: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<DbStatus> {
  const said = await run(tool, ['snapshot', 'status', path, '--write-out=json'], timeoutMs, ctx);
  return DbStatus.parse(JSON.parse(said));
}

/**
 * Make `dataDir`, which must be absent or empty, the data of a new one-member cluster:
 * https://etcd.io/docs/v3.6/op-guide/recovery/#restoring-a-cluster.
 * @throws SYSTEM_REFUSED with its words, HOST_UNKNOWN
 */
export async function restoreSnapshot(
  tool: Etcdutl,
  options: {
    readonly path: string;
    readonly dataDir: string;
    readonly name: string;
    readonly peerUrl: string;
    readonly token: string;
    readonly timeoutMs: number;
  },
  ctx: EffectContext,
): Promise<void> {
  const { path, dataDir, name, peerUrl, token, timeoutMs } = options;
  const args = [
    'snapshot',
    'restore',
    path,
    `--name=${name}`,
    `--initial-cluster=${name}=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster-token=${token}`,
    `--data-dir=${dataDir}`,
  ];
  await run(tool, args, timeoutMs, ctx);
}

async function run(
  { host, cluster, version }: Etcdutl,
  args: readonly string[],
  timeoutMs: number,
  ctx: EffectContext,
): Promise<string> {
  const artifact = cluster.artifacts[version];
  if (artifact?.path === undefined) throw artifactAbsent(cluster, version);
  const tool = { artifact: artifact.path, executable: 'etcdutl', args, timeoutMs };
  const { code, stdout, stderr } = await host.exec.run(tool, ctx);
  if (code === 0) return stdout;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `"etcdutl ${args.slice(0, 3).join(' ')}" (version ${version}) failed with exit code ${code}: ${lastWords(stderr || stdout)}`,
    'Check that the file is an intact etcd database and that there is enough free disk space, then retry.',
  );
}

const lastWords = (text: string): string => text.trim().slice(-1000);
