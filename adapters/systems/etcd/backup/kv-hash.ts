import { z } from 'zod';
import type { NodeId } from '../../../../core/index.js';
import { toBase64 } from '../client.js';
import { type EtcdContext, post } from '../context.js';
import { decodeMessage, encodeMessage } from '../protobuf.js';
import { EtcdError, grpcCode } from '../errors.js';
import type { PrivateMember } from './private-member.js';

/**
 * A hash of the key history up to `revision` that remains after compaction at `compactRevision`. Two hashes
 * are comparable only if both revisions match.
 */
export interface KvHash {
  readonly hash: number;
  readonly revision: number;
  /** The value is -1 if the keyspace has never been compacted. */
  readonly compactRevision: number;
}

const Revision = z.coerce.number().int();
const HashKv = z.looseObject({
  header: z.looseObject({ revision: Revision }),
  hash: z.number().default(0),
  compact_revision: Revision.default(0),
  /** Only etcd 3.6 and later report this field. */
  hash_revision: Revision.optional(),
});

/** Hashing reads the entire keyspace. */
const hashTimeoutMs = 60_000;

/**
 * Returns a member's keyspace hash. See
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-hashkvrequest-apietcdserverpbrpcproto.
 *
 * If a recent compaction happened at exactly `revision`, the member returns a cached hash with the previous
 * compaction revision (`HashByRev` in https://github.com/etcd-io/etcd/blob/main/server/storage/mvcc/hash.go).
 * A restart clears that cache. In an idle cluster that is compacted at its last revision, a restarted member
 * therefore never reports the same compaction revision as the others.
 * @param revision The revision to hash at. 0 selects the current revision and bypasses the cache.
 * @throws EtcdError if, for example, the revision is compacted or the member has not reached it.
 */
export async function readHash(etcd: EtcdContext, node: NodeId, revision: number): Promise<KvHash> {
  const { client, cluster, ctx } = etcd;
  const body = revision === 0 ? {} : { revision: String(revision) };
  const limits = { timeoutMs: hashTimeoutMs, signal: ctx.signal };
  let result: z.infer<typeof HashKv>;
  try {
    result = await post(etcd, node, '/v3/maintenance/hashkv', body, HashKv, limits);
  } catch (error) {
    if (!(error instanceof EtcdError) || error.code !== grpcCode.notFound) throw error;
    // The gateway serves HashKV only since 3.5.10: https://github.com/etcd-io/etcd/pull/16490
    const request = encodeMessage('HashKVRequest', { revision });
    const response = await client.grpc(cluster, node, '/etcdserverpb.Maintenance/HashKV', request, limits);
    result = HashKv.parse(decodeMessage('HashKVResponse', response));
  }
  const requested = revision === 0 ? result.header.revision : revision;
  return {
    hash: result.hash,
    revision: result.hash_revision ?? requested,
    compactRevision: result.compact_revision,
  };
}

export const formatHash = ({ hash, revision, compactRevision }: KvHash): string =>
  `hash ${hash} at revision ${revision}, ${compactRevision < 0 ? 'never compacted' : `compacted at ${compactRevision}`}`;

export function parseHash(text: string): KvHash | undefined {
  const match = /^hash (\d+) at revision (\d+), (?:never compacted|compacted at (\d+))$/.exec(text);
  if (!match) return undefined;
  return {
    hash: Number(match[1]),
    revision: Number(match[2]),
    compactRevision: match[3] === undefined ? -1 : Number(match[3]),
  };
}

/** Returns undefined if the revisions make the hashes incomparable. */
export function sameHash(a: KvHash, b: KvHash): boolean | undefined {
  if (a.revision !== b.revision || a.compactRevision !== b.compactRevision) return undefined;
  return a.hash === b.hash;
}

const Header = z.looseObject({ header: z.looseObject({ revision: Revision }) });

/** Returns the latest revision that the member has applied. */
export async function readRevision(etcd: EtcdContext, node: NodeId): Promise<number> {
  const result = await post(etcd, node, '/v3/maintenance/status', {}, Header);
  return result.header.revision;
}

const Range = z.looseObject({ count: z.coerce.number().int().default(0) });

/** See https://etcd.io/docs/v3.6/learning/api/#range. */
const everyKey = { key: toBase64('\0'), range_end: toBase64('\0') };
/** Counting may scan every key. */
const readMs = 60_000;

/** A `revision` of 0 means the current one. The read is linearizable and requires a quorum. */
export async function countKeys(etcd: EtcdContext, node: NodeId, revision: number): Promise<number> {
  const body = { ...everyKey, count_only: true, revision: String(revision) };
  return (await post(etcd, node, '/v3/kv/range', body, Range, { timeoutMs: readMs })).count;
}

/**
 * Waits, by means of a linearizable read, until the member has applied every write acknowledged before the
 * call.
 */
export async function catchUp(etcd: EtcdContext, node: NodeId): Promise<void> {
  const body = { key: toBase64('\0'), count_only: true };
  await post(etcd, node, '/v3/kv/range', body, Range, { timeoutMs: readMs });
}

/**
 * Compacts a temporary copy to the live member's compaction revision, so that their hashes are comparable.
 */
export async function compactCopy(copy: PrivateMember, revision: number): Promise<void> {
  const body = { revision: String(revision), physical: true };
  await post(copy, copy.node, '/v3/kv/compaction', body, z.unknown(), { timeoutMs: readMs });
}

/** The member can return a cached hash from before `target.compactRevision`. See {@link readHash}. */
export async function readHashAt(
  etcd: EtcdContext,
  node: NodeId,
  target: { revision: number; compactRevision: number },
): Promise<KvHash> {
  const result = await readHash(etcd, node, target.revision);
  if (result.compactRevision >= target.compactRevision) return result;
  const current = await readHash(etcd, node, 0);
  return current.revision === target.revision ? current : result;
}
