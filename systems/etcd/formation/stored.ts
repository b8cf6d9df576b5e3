import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { messageOf, type NodeId, RollgateError } from '../../../core/index.js';
import { memberIn } from '../same-server.js';
import { seriesOf } from '../status.js';

export interface Stored extends StoredMembership {
  /** Whether it is the only member of its own list. */
  readonly alone: boolean;
}

/** Of a data directory: https://etcd.io/docs/v3.6/learning/persistent-storage-files/ */
export const databaseOf = (dataDir: string): string => join(dataDir, 'member', 'snap', 'db');

/** What the data of a stopped etcd says of itself. @throws Error when it cannot be read */
export async function readStored(dataDir: string): Promise<Stored> {
  const stored = await readStoredMembership(databaseOf(dataDir));
  const own = await memberIn(join(dataDir, 'member', 'wal'));
  const [first, ...others] = stored.members;
  return { ...stored, alone: others.length === 0 && first?.id === own };
}

/**
 * A copy of a member of a cluster must not be started: it would answer the others in the name of the original.
 * @throws SYSTEM_REFUSED
 */
export async function requireAlone(seed: NodeId, dataDir: string): Promise<Stored> {
  let stored: Stored;
  try {
    stored = await readStored(dataDir);
  } catch (error) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not read the data of ${seed} in ${dataDir}: ${messageOf(error)}`,
      "Check that the node's host.dataDir is an intact etcd data directory.",
      { cause: error },
    );
  }
  if (stored.alone) return stored;
  const names = stored.members.map((m) => `${m.name || m.id} (${m.peerUrls.join(', ')})`).join('; ');
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${seed} is not a standalone node (members recorded in its data: ${names || 'none'})`,
    'A new cluster can be formed only from a single-member etcd. Remove the other members first with etcdctl member remove.',
  );
}

interface StoredMembership {
  /** Of every member that the data knows, itself included. */
  readonly members: readonly {
    readonly id: string;
    readonly name: string;
    readonly peerUrls: readonly string[];
  }[];
  /** The cluster version, as a series; `undefined`: none was decided. */
  readonly series: string | undefined;
}

const StoredMember = z.looseObject({
  id: z.number(),
  name: z.string().default(''),
  peerURLs: z.array(z.string()).default([]),
});

/**
 * What a stopped member's `snap/db` says of its cluster, from the buckets `members` and `cluster`:
 * https://etcd.io/docs/v3.6/learning/persistent-storage-files/. None of etcd's programs reads it without starting a
 * member, and a copy of a member of a cluster must not be started: it would speak for the original.
 */
async function readStoredMembership(path: string): Promise<StoredMembership> {
  const [stored, cluster] = await readBuckets(path, ['members', 'cluster']);
  if (stored === undefined)
    throw new Error('the database file has no "members" bucket, so no etcd member has used it');
  return {
    members: [...stored].map(([id, value]) => {
      const member = StoredMember.parse(JSON.parse(value.toString('utf8')));
      // The key, because the id in the value has more digits than a number holds.
      return { id, name: member.name, peerUrls: member.peerURLs };
    }),
    series: seriesOf(cluster?.get('clusterVersion')?.toString('utf8') ?? ''),
  };
}

// The bbolt file format is defined in https://github.com/etcd-io/bbolt/blob/main/internal/common/page.go.
const magic = 0xed0cdaed;
const formatVersion = 2;
const headerBytes = 16;
const metaBytes = 64;
const elementBytes = 16;
const isBranch = 0x01;
const isLeaf = 0x02;
const isBucket = 0x01;
/** A tree of etcd's sizes is far less deep. */
const deepest = 32;
/** Of one page with what overflows of it; a value is at most 1.5 MiB by default. */
const largestPage = 1024 * 1024 * 1024;

interface Meta {
  readonly pageSize: number;
  readonly root: bigint;
  readonly transaction: bigint;
}

interface Entry {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly bucket: boolean;
}

/** Read a database file. @throws Error when it is none, or is damaged where it was looked at */
type Bucket = ReadonlyMap<string, Buffer>;

/**
 * Reads small top-level buckets. The file is not locked, so etcd must be stopped.
 * @throws Error if the file is not a bbolt database, or if a page that is read is corrupt.
 */
async function readBuckets(path: string, names: readonly string[]): Promise<(Bucket | undefined)[]> {
  const file = await open(path, 'r');
  try {
    const meta = await readMeta(file);
    const buckets = new Map<string, Bucket>();
    for await (const { bucket, key, value } of entries(file, meta, meta.root, 0)) {
      if (bucket && names.includes(key.toString()))
        buckets.set(key.toString(), await contents(file, meta, value));
      if (buckets.size === names.length) break;
    }
    return names.map((name) => buckets.get(name));
  } finally {
    await file.close();
  }
}

async function contents(file: FileHandle, meta: Meta, value: Buffer): Promise<Bucket> {
  const found = new Map<string, Buffer>();
  const root = value.readBigUInt64LE(0);
  // A small bucket has its only page in its own entry.
  const inside = root === 0n ? inPage(value.subarray(headerBytes)) : entries(file, meta, root, 0);
  for await (const { key, value: of } of inside) found.set(key.toString(), of);
  return found;
}

/** There are two, written in turn; the one of the later transaction counts, unless its write was cut off. */
async function readMeta(file: FileHandle): Promise<Meta> {
  const found: Meta[] = [];
  // The second is one page on, and the size of a page is that of the system it was made on.
  for (const at of [0, 4096, 8192, 16384, 32768, 65536]) {
    const buffer = Buffer.alloc(headerBytes + metaBytes);
    // A file may end before a place where the second could be.
    const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
    const meta = bytesRead === buffer.length ? metaOf(buffer.subarray(headerBytes)) : undefined;
    if (meta) found.push(meta);
  }
  const [best] = found.sort((a, b) => (a.transaction < b.transaction ? 1 : -1));
  if (best) return best;
  throw new Error('the file is not a bbolt database, or both of its meta pages are corrupt');
}

function metaOf(page: Buffer): Meta | undefined {
  if (page.readUInt32LE(0) !== magic || page.readUInt32LE(4) !== formatVersion) return undefined;
  if (fnv1a(page.subarray(0, 56)) !== page.readBigUInt64LE(56)) return undefined;
  return {
    pageSize: page.readUInt32LE(8),
    root: page.readBigUInt64LE(16),
    transaction: page.readBigUInt64LE(48),
  };
}

async function* entries(file: FileHandle, meta: Meta, id: bigint, depth: number): AsyncGenerator<Entry> {
  if (depth > deepest)
    throw new Error(`the database file is corrupt: its B+tree is more than ${deepest} levels deep`);
  const page = await readPage(file, meta, id);
  const flags = page.readUInt16LE(8);
  if ((flags & isLeaf) !== 0) {
    yield* inPage(page);
    return;
  }
  if ((flags & isBranch) === 0)
    throw new Error(`database page ${id} is neither a branch page nor a leaf page`);
  for (let i = 0; i < page.readUInt16LE(10); i++) {
    yield* entries(file, meta, page.readBigUInt64LE(headerBytes + i * elementBytes + 8), depth + 1);
  }
}

function* inPage(page: Buffer): Generator<Entry> {
  for (let i = 0; i < page.readUInt16LE(10); i++) {
    const at = headerBytes + i * elementBytes;
    const [flags, position] = [page.readUInt32LE(at), page.readUInt32LE(at + 4)];
    const [keyBytes, valueBytes] = [page.readUInt32LE(at + 8), page.readUInt32LE(at + 12)];
    const start = at + position;
    if (start + keyBytes + valueBytes > page.length)
      throw new Error('a database entry extends beyond the end of its page');
    yield {
      key: page.subarray(start, start + keyBytes),
      value: page.subarray(start + keyBytes, start + keyBytes + valueBytes),
      bucket: (flags & isBucket) !== 0,
    };
  }
}

async function readPage(file: FileHandle, { pageSize }: Meta, id: bigint): Promise<Buffer> {
  const at = Number(id) * pageSize;
  const header = await readAt(file, at, headerBytes);
  if (header.readBigUInt64LE(0) !== id)
    throw new Error(`database page ${id} was not found at its expected offset`);
  const bytes = (header.readUInt32LE(12) + 1) * pageSize;
  if (bytes > largestPage) throw new Error(`database page ${id} is larger than ${largestPage} bytes`);
  return readAt(file, at, bytes);
}

async function readAt(file: FileHandle, at: number, bytes: number): Promise<Buffer> {
  const buffer = Buffer.alloc(bytes);
  const { bytesRead } = await file.read(buffer, 0, bytes, at);
  if (bytesRead < bytes) throw new Error(`unexpected end of the database file at byte ${at + bytesRead}`);
  return buffer;
}

function fnv1a(bytes: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = ((hash ^ BigInt(byte)) * 0x100000001b3n) & 0xffffffffffffffffn;
  return hash;
}
