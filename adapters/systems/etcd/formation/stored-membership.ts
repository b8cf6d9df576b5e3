import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { messageOf, type NodeId, RollgateError } from '../../../../core/index.js';
import { readWalMemberId } from '../same-server.js';
import { seriesOf } from '../status.js';

/*
 * No etcd tool reads the member list of a stopped etcd without starting a member, so this module includes a
 * minimal bbolt reader.
 */

export interface StoredState extends StoredMembership {
  /** Whether the member list contains only the member that owns this data. */
  readonly alone: boolean;
}

/** See https://etcd.io/docs/v3.6/learning/persistent-storage-files/. */
export const databasePath = (dataDir: string): string => join(dataDir, 'member', 'snap', 'db');

/** The member must be stopped. */
export async function readStoredState(dataDir: string): Promise<StoredState> {
  const stored = await readStoredMembership(databasePath(dataDir));
  const ownerId = await readWalMemberId(join(dataDir, 'member', 'wal'));
  const [first, ...others] = stored.members;
  return { ...stored, alone: others.length === 0 && first?.id === ownerId };
}

/**
 * A copy of a cluster member must never be started, because it would respond to its peers under the
 * original's identity.
 * @throws SYSTEM_REFUSED
 */
export async function requireStandalone(seed: NodeId, dataDir: string): Promise<StoredState> {
  let stored: StoredState;
  try {
    stored = await readStoredState(dataDir);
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
  /** All members recorded in the database, normally including its owner. */
  readonly members: readonly {
    readonly id: string;
    readonly name: string;
    readonly peerUrls: readonly string[];
  }[];
  /** The cluster version as a release series, or undefined if etcd had not determined it. */
  readonly series: string | undefined;
}

const StoredMember = z.looseObject({
  id: z.number(),
  name: z.string().default(''),
  peerURLs: z.array(z.string()).default([]),
});

async function readStoredMembership(path: string): Promise<StoredMembership> {
  const [stored, cluster] = await readBuckets(path, ['members', 'cluster']);
  if (stored === undefined)
    throw new Error('the database file has no "members" bucket, so no etcd member has used it');
  return {
    members: [...stored].map(([id, value]) => {
      const member = StoredMember.parse(JSON.parse(value.toString('utf8')));
      // Take the ID from the key, because the 64-bit ID in the JSON value loses precision as a number.
      return { id, name: member.name, peerUrls: member.peerURLs };
    }),
    series: seriesOf(cluster?.get('clusterVersion')?.toString('utf8') ?? ''),
  };
}

// The bbolt file format is defined in https://github.com/etcd-io/bbolt/blob/main/internal/common/page.go. The
// fields used here are little-endian and have these byte offsets:
// - Page header: page ID 0, flags 8, element count 10, overflow page count 12.
// - Meta: magic 0, version 4, page size 8, root page 16, transaction ID 48, FNV-1a checksum 56.
// - Branch element: child page 8.
// - Leaf element: flags 0, relative key offset 4, key length 8, value length 12.
const magic = 0xed0cdaed;
const formatVersion = 2;
const headerBytes = 16;
const metaBytes = 64;
const elementBytes = 16;
const branchFlag = 0x01;
const leafFlag = 0x02;
const bucketFlag = 0x01;
/** A valid etcd database is far shallower, so a deeper tree indicates corruption. */
const maxDepth = 32;
/** A sanity limit for a page including its overflow pages. By default, etcd limits a value to 1.5 MiB. */
const maxPageBytes = 1024 * 1024 * 1024;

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

type Bucket = ReadonlyMap<string, Buffer>;

/**
 * The buckets must be small and at the top level. The file is not locked, so etcd must be stopped.
 * @throws Error if the file is not a bbolt database, or if a page that is read is corrupt.
 */
async function readBuckets(path: string, names: readonly string[]): Promise<(Bucket | undefined)[]> {
  const file = await open(path, 'r');
  try {
    const meta = await readMeta(file);
    const buckets = new Map<string, Bucket>();
    for await (const { bucket, key, value } of walkTree(file, meta, meta.root, 0)) {
      if (bucket && names.includes(key.toString()))
        buckets.set(key.toString(), await readBucket(file, meta, value));
      if (buckets.size === names.length) break;
    }
    return names.map((name) => buckets.get(name));
  } finally {
    await file.close();
  }
}

async function readBucket(file: FileHandle, meta: Meta, value: Buffer): Promise<Bucket> {
  const bucket = new Map<string, Buffer>();
  const root = value.readBigUInt64LE(0);
  // A root page of 0 marks a small bucket whose only page is stored inline.
  const children = root === 0n ? leafEntries(value.subarray(headerBytes)) : walkTree(file, meta, root, 0);
  for await (const { key, value: data } of children) bucket.set(key.toString(), data);
  return bucket;
}

/**
 * Returns the valid meta page with the latest transaction. bbolt writes two alternately, so one survives a
 * torn write.
 */
async function readMeta(file: FileHandle): Promise<Meta> {
  const metas: Meta[] = [];
  // The second meta page starts after one page, and the page size depends on the system that created the
  // file.
  for (const offset of [0, 4096, 8192, 16384, 32768, 65536]) {
    const buffer = Buffer.alloc(headerBytes + metaBytes);
    // A small file ends before the larger offsets.
    const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
    const meta = bytesRead === buffer.length ? parseMeta(buffer.subarray(headerBytes)) : undefined;
    if (meta) metas.push(meta);
  }
  const [latest] = metas.sort((a, b) => (a.transaction < b.transaction ? 1 : -1));
  if (latest) return latest;
  throw new Error('the file is not a bbolt database, or both of its meta pages are corrupt');
}

function parseMeta(page: Buffer): Meta | undefined {
  if (page.readUInt32LE(0) !== magic || page.readUInt32LE(4) !== formatVersion) return undefined;
  if (fnv1a(page.subarray(0, 56)) !== page.readBigUInt64LE(56)) return undefined;
  return {
    pageSize: page.readUInt32LE(8),
    root: page.readBigUInt64LE(16),
    transaction: page.readBigUInt64LE(48),
  };
}

async function* walkTree(file: FileHandle, meta: Meta, id: bigint, depth: number): AsyncGenerator<Entry> {
  if (depth > maxDepth)
    throw new Error(`the database file is corrupt: its B+tree is more than ${maxDepth} levels deep`);
  const page = await readPage(file, meta, id);
  const flags = page.readUInt16LE(8);
  if ((flags & leafFlag) !== 0) {
    yield* leafEntries(page);
    return;
  }
  if ((flags & branchFlag) === 0)
    throw new Error(`database page ${id} is neither a branch page nor a leaf page`);
  for (let i = 0; i < page.readUInt16LE(10); i++) {
    yield* walkTree(file, meta, page.readBigUInt64LE(headerBytes + i * elementBytes + 8), depth + 1);
  }
}

function* leafEntries(page: Buffer): Generator<Entry> {
  for (let i = 0; i < page.readUInt16LE(10); i++) {
    const offset = headerBytes + i * elementBytes;
    const [flags, position] = [page.readUInt32LE(offset), page.readUInt32LE(offset + 4)];
    const [keyBytes, valueBytes] = [page.readUInt32LE(offset + 8), page.readUInt32LE(offset + 12)];
    const start = offset + position;
    if (start + keyBytes + valueBytes > page.length)
      throw new Error('a database entry extends beyond the end of its page');
    yield {
      key: page.subarray(start, start + keyBytes),
      value: page.subarray(start + keyBytes, start + keyBytes + valueBytes),
      bucket: (flags & bucketFlag) !== 0,
    };
  }
}

async function readPage(file: FileHandle, { pageSize }: Meta, id: bigint): Promise<Buffer> {
  const offset = Number(id) * pageSize;
  const header = await readAt(file, offset, headerBytes);
  if (header.readBigUInt64LE(0) !== id)
    throw new Error(`database page ${id} was not found at its expected offset`);
  const bytes = (header.readUInt32LE(12) + 1) * pageSize;
  if (bytes > maxPageBytes) throw new Error(`database page ${id} is larger than ${maxPageBytes} bytes`);
  return readAt(file, offset, bytes);
}

async function readAt(file: FileHandle, offset: number, bytes: number): Promise<Buffer> {
  const buffer = Buffer.alloc(bytes);
  const { bytesRead } = await file.read(buffer, 0, bytes, offset);
  if (bytesRead < bytes) throw new Error(`unexpected end of the database file at byte ${offset + bytesRead}`);
  return buffer;
}

function fnv1a(bytes: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = ((hash ^ BigInt(byte)) * 0x100000001b3n) & 0xffffffffffffffffn;
  return hash;
}
