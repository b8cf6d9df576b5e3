import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, rm, stat } from 'node:fs/promises';
import { z } from 'zod';
import type { ClusterSpec, EffectContext, NodeHost, NodeId } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import type { EtcdContext } from '../context.js';
import { artifactAbsent } from './private-member.js';

/** The length of the SHA-256 checksum at the end of a snapshot. */
const digestBytes = 32;
/**
 * The database size is a multiple of this value, which is how etcdutl detects a trailing checksum
 * (`hasChecksum` in etcdutl/snapshot/v3_snapshot.go).
 */
const sectorBytes = 512;
/** The maximum wait between two chunks of the stream. */
const chunkTimeoutMs = 30_000;

const Part = z.looseObject({ blob: z.base64().default(''), remaining_bytes: z.coerce.number().default(0) });

export interface SnapshotFile {
  readonly bytes: number;
  /** The digest of the entire file, including the trailing checksum. */
  readonly sha256: string;
}

/**
 * Streams a snapshot from a member to `path`, flushes it and verifies its checksum. See
 * https://etcd.io/docs/v3.6/op-guide/recovery/#snapshotting-the-keyspace.
 * @throws Error if the snapshot is incomplete or corrupt. The file is then deleted.
 */
export async function fetchSnapshot(
  { client, cluster, ctx }: EtcdContext,
  node: NodeId,
  path: string,
): Promise<SnapshotFile> {
  await rm(path, { force: true });
  // The snapshot contains all of the cluster's data, so only its owner may read it.
  const file = await open(path, 'wx', 0o600);
  try {
    try {
      let bytes = 0;
      const options = { signal: ctx.signal, timeoutMs: chunkTimeoutMs };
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
    return await verifyChecksum(path, ctx);
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}

/** @throws Error if the file is truncated or does not match its trailing checksum. */
async function verifyChecksum(path: string, ctx: EffectContext): Promise<SnapshotFile> {
  const { size } = await stat(path);
  const dataBytes = size - digestBytes;
  if (dataBytes <= 0 || dataBytes % sectorBytes !== 0) {
    throw new Error(
      `snapshot ${path} is incomplete: it has ${size} bytes (expected a multiple of ${sectorBytes} bytes, plus a ${digestBytes}-byte checksum)`,
    );
  }
  const fileHash = createHash('sha256');
  const dataHash = createHash('sha256');
  let read = 0;
  let tail = Buffer.alloc(0);
  for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024 })) {
    const part = chunk as Buffer;
    fileHash.update(part);
    const dataLength = Math.max(0, Math.min(part.length, dataBytes - read));
    dataHash.update(part.subarray(0, dataLength));
    tail = Buffer.concat([tail, part.subarray(dataLength)]);
    read += part.length;
    ctx.signal.throwIfAborted();
    ctx.heartbeat({ checking: path, bytes: read });
  }
  const computed = dataHash.digest();
  if (!computed.equals(tail)) {
    throw new Error(
      `checksum mismatch in snapshot ${path}: stored ${tail.toString('hex')}, computed ${computed.toString('hex')}`,
    );
  }
  return { bytes: size, sha256: fileHash.digest('hex') };
}

/** Selects the etcdutl version and the host on which it runs, as the node's user. */
export interface Etcdutl {
  readonly host: NodeHost;
  readonly cluster: ClusterSpec;
  readonly version: string;
}

const baseMs = 60_000;
/** etcdutl reads and hashes the entire database. Throughput below this rate indicates a disk problem. */
const bytesPerSecond = 10 * 1024 * 1024;

export const toolTimeoutMs = (bytes: number): number => baseMs + Math.ceil(bytes / bytesPerSecond) * 1000;

const DbStatus = z.looseObject({
  revision: z.number(),
  /** The storage version, which is empty before etcd 3.6. */
  version: z.string().default(''),
});
type DbStatus = z.infer<typeof DbStatus>;

/**
 * Checks the B+tree of a snapshot or of a member's `snap/db` and returns its last revision. etcdutl opens the
 * file read-only and blocks while a running etcd has it open. The reported key count is ignored, because
 * before 3.6 it includes internal buckets such as the member list. See
 * https://etcd.io/docs/v3.6/op-guide/recovery/#snapshotting-the-keyspace.
 * @throws SYSTEM_REFUSED if the file is corrupt, or HOST_UNKNOWN on a timeout or host failure.
 */
export async function checkDatabase(
  tool: Etcdutl,
  path: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<DbStatus> {
  const output = await runEtcdutl(tool, ['snapshot', 'status', path, '--write-out=json'], timeoutMs, ctx);
  return DbStatus.parse(JSON.parse(output));
}

/**
 * Restores a snapshot as a new single-member cluster in `dataDir`, which must be absent or empty. See
 * https://etcd.io/docs/v3.6/op-guide/recovery/#restoring-a-cluster.
 * @throws SYSTEM_REFUSED with etcdutl's output, or HOST_UNKNOWN.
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
  await runEtcdutl(tool, args, timeoutMs, ctx);
}

async function runEtcdutl(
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
    `"etcdutl ${args.slice(0, 3).join(' ')}" (version ${version}) failed with exit code ${code}: ${outputTail(stderr || stdout)}`,
    'Check that the file is an intact etcd database and that there is enough free disk space, then retry.',
  );
}

const outputTail = (text: string): string => text.trim().slice(-1000);
