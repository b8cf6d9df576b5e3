import { join } from 'node:path';
import { type EffectContext, type NodeId, nodeSpec } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import type { EtcdOperation } from '../context.js';
import { EtcdError, grpcCode } from '../refusal.js';
import { compactCopy, countKeys, hashAt, hashText, readHash, sameHash } from './kv-hash.js';
import type { PrivateMember } from './private-member.js';
import { placeFile, scratchDirectory, stopPrivateMember, withPrivateMember } from './private-member.js';
import type { Etcdutl, SnapshotFile } from './snapshot-file.js';
import { dbStatus, restoreSnapshot, toolTimeoutMs } from './snapshot-file.js';

/** Where a snapshot was taken. */
export interface Source extends EtcdOperation {
  readonly node: NodeId;
  readonly version: string;
}

type Restore =
  | { readonly kind: 'same'; readonly content: string }
  | { readonly kind: 'different'; readonly seen: string }
  /** The original has been compacted since, so that nothing can be compared; a new snapshot can. */
  | { readonly kind: 'inconclusive'; readonly seen: string };

export const programNames = ['etcd', 'etcdutl'] as const;

/** The peer address in a restored copy that nobody else ever sees. */
const nobody = { name: 'restored', peerUrl: 'http://127.0.0.1:2380', token: 'rollgate-restored' };

/**
 * Restore a snapshot, start a member on it where nobody reaches it, and compare its data with what the original has at
 * the same revision. Nothing of it is left.
 * @throws SYSTEM_REFUSED with the words of etcdutl, HOST_START_FAILED, HOST_UNKNOWN
 */
export async function verifyRestore(
  source: Source,
  snapshot: SnapshotFile & { readonly path: string },
): Promise<Restore> {
  const { client, host: hostOf, version, ctx } = source;
  const spec = nodeSpec(source.cluster, source.node);
  const origin = hostOf(spec);
  const scratch = hostOf(origin.scratch.node('restored'));
  const files = hostOf(origin.scratch.node('restored-from'));
  const clear = async (context: EffectContext) => {
    await stopPrivateMember(scratch, context);
    await scratch.copies.removeScratch(context);
    await files.copies.removeScratch(context);
  };
  await clear(ctx);
  try {
    const directory = await scratchDirectory(files, ctx);
    const copy = { names: programNames, directory: join(directory, 'programs') };
    const programs = await origin.scratch.fetchBinaries(
      version,
      source.cluster.artifacts[version],
      copy,
      ctx,
    );
    const cluster = { ...source.cluster, artifacts: { [version]: programs } };
    const tool: Etcdutl = { host: files, cluster, version };
    const path = await placeFile(snapshot.path, directory, 'snapshot.db');
    const dataDir = await scratchDirectory(scratch, ctx);
    const timeoutMs = toolTimeoutMs(snapshot.bytes);
    await restoreSnapshot(tool, { path, dataDir, timeoutMs, ...nobody }, ctx);
    const saved = await dbStatus(tool, path, timeoutMs, ctx);
    const restored = await dbStatus(tool, `${dataDir}/member/snap/db`, timeoutMs, ctx);
    if (saved.revision !== restored.revision) {
      const seen = `the snapshot is at revision ${saved.revision}, but the restored copy is at revision ${restored.revision}`;
      return { kind: 'different', seen };
    }
    const options = { version, name: nobody.name };
    return await withPrivateMember({ client, cluster, ctx }, scratch, options, (member) =>
      compare(source, member, saved.revision),
    );
  } finally {
    await clear({ ...ctx, signal: AbortSignal.timeout(120_000) });
  }
}

async function compare(source: Source, copy: PrivateMember, lastRevision: number): Promise<Restore> {
  try {
    const first = await readHash(copy, copy.node, 0);
    // The last key of the file gives the revision, and not the running copy, whose leases may end. Nothing was ever
    // written at revision 1; a compaction may have removed the deletion that was last.
    const revision = Math.max(1, lastRevision, first.compactRevision);
    const { compactRevision } = first;
    const live = await hashAt(source, source.node, { revision, compactRevision });
    const keys = await countKeys(copy, copy.node, revision);
    if (live.compactRevision > compactRevision) {
      await compactCopy(copy, live.compactRevision);
    }
    const at = { revision, compactRevision: live.compactRevision };
    const own = await hashAt(copy, copy.node, at);
    const seen = `${source.node} has ${hashText(live)}, but the restored snapshot has ${hashText(own)}`;
    switch (sameHash(live, own)) {
      case true:
        return { kind: 'same', content: `revision ${revision}, ${keys} keys` };
      case false:
        return { kind: 'different', seen };
      case undefined:
        return { kind: 'inconclusive', seen };
    }
  } catch (error) {
    // "required revision has been compacted", by the original: it goes on while we compare.
    if (error instanceof EtcdError && error.code === grpcCode.outOfRange) {
      return {
        kind: 'inconclusive',
        seen: `could not compare ${source.node} with the restored snapshot: ${error.message}`,
      };
    }
    throw error;
  }
}

/** For messages of the caller. */
export const unverified = (path: string, seen: string, cause?: unknown): RollgateError =>
  new RollgateError(
    'BACKUP_UNVERIFIED',
    `could not verify snapshot ${path}: ${seen}`,
    cause instanceof RollgateError
      ? cause.remedy
      : 'Check that the etcd members are healthy and that the worker and the members have enough free disk space, then retry.',
    { cause },
  );
