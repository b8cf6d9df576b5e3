import { z } from 'zod';
import type { NodeId } from '../../../core/index.js';
import { encode } from '../client.js';
import { type EtcdContext, post } from '../context.js';
import { decodeMessage, encodeMessage } from '../protobuf.js';
import { EtcdError, grpcCode } from '../refusal.js';
import type { PrivateMember } from './private-member.js';

/**
 * A hash over all revisions of all keys up to `revision` that a compaction at `compactRevision` leaves. It can be
 * compared with another of the same two revisions, and with no other.
 */
export interface KvHash {
  readonly hash: number;
  readonly revision: number;
  /** -1: never compacted. */
  readonly compactRevision: number;
}

const Revision = z.coerce.number().int();
const HashKv = z.looseObject({
  header: z.looseObject({ revision: Revision }),
  hash: z.number().default(0),
  compact_revision: Revision.default(0),
  /** From 3.6 on. */
  hash_revision: Revision.optional(),
});

/** The whole data is read for it. */
const hashMs = 60_000;

/**
 * https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/#message-hashkvrequest-apietcdserverpbrpcproto
 *
 * With a revision, a member answers from what it noted at its last compactions when one of them was at that revision,
 * with the compaction before it (`HashByRev` in https://github.com/etcd-io/etcd/blob/main/server/storage/mvcc/hash.go).
 * What it noted is gone when it restarts, so in a cluster that is compacted at its last revision and idle, a
 * restarted member never agrees with the others on the compact revision. Without one, all compute.
 * @param revision 0: the current one
 * @throws EtcdError also when the revision is compacted, or later than what the member has
 */
export async function readHash(etcd: EtcdContext, node: NodeId, revision: number): Promise<KvHash> {
  const { client, cluster, ctx } = etcd;
  const body = revision === 0 ? {} : { revision: String(revision) };
  const limits = { timeoutMs: hashMs, signal: ctx.signal };
  let said: z.infer<typeof HashKv>;
  try {
    said = await post(etcd, node, '/v3/maintenance/hashkv', body, HashKv, limits);
  } catch (error) {
    if (!(error instanceof EtcdError) || error.code !== grpcCode.notFound) throw error;
    // The gateway serves HashKV only since 3.5.10: https://github.com/etcd-io/etcd/pull/16490
    const request = encodeMessage('HashKVRequest', { revision });
    const response = await client.grpc(cluster, node, '/etcdserverpb.Maintenance/HashKV', request, limits);
    said = HashKv.parse(decodeMessage('HashKVResponse', response));
  }
  const asked = revision === 0 ? said.header.revision : revision;
  return {
    hash: said.hash,
    revision: said.hash_revision ?? asked,
    compactRevision: said.compact_revision,
  };
}

export const hashText = ({ hash, revision, compactRevision }: KvHash): string =>
  `hash ${hash} at revision ${revision}, ${compactRevision < 0 ? 'never compacted' : `compacted at ${compactRevision}`}`;

/** The inverse of {@link hashText}; `undefined`: it is no such text. */
export function parseHash(text: string): KvHash | undefined {
  const match = /^hash (\d+) at revision (\d+), (?:never compacted|compacted at (\d+))$/.exec(text);
  if (!match) return undefined;
  return {
    hash: Number(match[1]),
    revision: Number(match[2]),
    compactRevision: match[3] === undefined ? -1 : Number(match[3]),
  };
}

/** `undefined`: of different revisions, so that nothing can be said. */
export function sameHash(a: KvHash, b: KvHash): boolean | undefined {
  if (a.revision !== b.revision || a.compactRevision !== b.compactRevision) return undefined;
  return a.hash === b.hash;
}

const Header = z.looseObject({ header: z.looseObject({ revision: Revision }) });

/** The revision that this member has applied. */
export async function readRevision(etcd: EtcdContext, node: NodeId): Promise<number> {
  const said = await post(etcd, node, '/v3/maintenance/status', {}, Header);
  return said.header.revision;
}

const Range = z.looseObject({ count: z.coerce.number().int().default(0) });

/** From the first key to the last, https://etcd.io/docs/v3.6/learning/api/#range */
const everyKey = { key: encode('\0'), range_end: encode('\0') };
/** All keys may have to be counted. */
const readMs = 60_000;

/** How many keys there are at a revision; 0: now. A linearizable read, so it needs a quorum. */
export async function countKeys(etcd: EtcdContext, node: NodeId, revision: number): Promise<number> {
  const body = { ...everyKey, count_only: true, revision: String(revision) };
  return (await post(etcd, node, '/v3/kv/range', body, Range, { timeoutMs: readMs })).count;
}

/** Returns when this member has applied every write that was acknowledged before the call. */
export async function catchUp(etcd: EtcdContext, node: NodeId): Promise<void> {
  const body = { key: encode('\0'), count_only: true };
  await post(etcd, node, '/v3/kv/range', body, Range, { timeoutMs: readMs });
}

/** Compact a copy of ours as far as the original is, so that the two can be compared. */
export async function compactCopy(copy: PrivateMember, revision: number): Promise<void> {
  const body = { revision: String(revision), physical: true };
  await post(copy, copy.node, '/v3/kv/compaction', body, z.unknown(), { timeoutMs: readMs });
}

/**
 * The hash of a member at a revision, after a compaction at `compactRevision` or a later one. A member that gives an
 * older hash, which it noted when it was compacted, see {@link readHash}, is asked for its current one instead.
 */
export async function hashAt(
  etcd: EtcdContext,
  node: NodeId,
  at: { revision: number; compactRevision: number },
): Promise<KvHash> {
  const said = await readHash(etcd, node, at.revision);
  if (said.compactRevision >= at.compactRevision) return said;
  const now = await readHash(etcd, node, 0);
  return now.revision === at.revision ? now : said;
}
