import { join } from 'node:path';
import { type EffectContext, type NodeId, nodeSpec } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import type { EtcdOperation } from '../context.js';
import { EtcdError, grpcCode } from '../errors.js';
import { compactCopy, countKeys, readHashAt, formatHash, readHash, sameHash } from './kv-hash.js';
import type { PrivateMember } from './private-member.js';
import {
  copyIntoDirectory,
  ensureScratchDirectory,
  stopPrivateMember,
  withPrivateMember,
} from './private-member.js';
import type { Etcdutl, SnapshotFile } from './snapshot-file.js';
import { checkDatabase, restoreSnapshot, toolTimeoutMs } from './snapshot-file.js';

export interface SnapshotSource extends EtcdOperation {
  readonly node: NodeId;
  readonly version: string;
}

type RestoreResult =
  | { readonly kind: 'same'; readonly content: string }
  | { readonly kind: 'different'; readonly reason: string }
  /** The live member was compacted after the snapshot, so only a new snapshot can be compared. */
  | { readonly kind: 'inconclusive'; readonly reason: string };

export const binaryNames = ['etcd', 'etcdutl'] as const;

/** A placeholder identity for the restored copy. No peer ever connects to this address. */
const identity = { name: 'restored', peerUrl: 'http://127.0.0.1:2380', token: 'rollgate-restored' };

/**
 * Restores the snapshot on a scratch node, and compares its hash with the live member's at the same revision.
 * The process and the temporary files are removed afterward.
 * @throws SYSTEM_REFUSED with etcdutl's output, HOST_START_FAILED or HOST_UNKNOWN.
 */
export async function verifyRestore(
  source: SnapshotSource,
  snapshot: SnapshotFile & { readonly path: string },
): Promise<RestoreResult> {
  const { client, host: hostOf, version, ctx } = source;
  const spec = nodeSpec(source.cluster, source.node);
  const origin = hostOf(spec);
  // Both directories are on the worker host. `scratch` receives the restored data, and `files` contains the
  // binaries and a copy of the snapshot.
  const scratch = hostOf(origin.scratch.node('restored'));
  const files = hostOf(origin.scratch.node('restored-from'));
  const cleanUp = async (context: EffectContext) => {
    await stopPrivateMember(scratch, context);
    await scratch.copies.removeScratch(context);
    await files.copies.removeScratch(context);
  };
  // A crashed attempt may have left its process and files behind.
  await cleanUp(ctx);
  try {
    const directory = await ensureScratchDirectory(files, ctx);
    const copy = { names: binaryNames, directory: join(directory, 'programs') };
    const artifact = source.cluster.artifacts[version];
    const binaries = await origin.scratch.fetchBinaries(version, artifact, copy, ctx);
    const cluster = { ...source.cluster, artifacts: { [version]: binaries } };
    const tool: Etcdutl = { host: files, cluster, version };
    const path = await copyIntoDirectory(snapshot.path, directory, 'snapshot.db');
    const dataDir = await ensureScratchDirectory(scratch, ctx);
    const timeoutMs = toolTimeoutMs(snapshot.bytes);
    await restoreSnapshot(tool, { path, dataDir, timeoutMs, ...identity }, ctx);
    const saved = await checkDatabase(tool, path, timeoutMs, ctx);
    const restored = await checkDatabase(tool, `${dataDir}/member/snap/db`, timeoutMs, ctx);
    if (saved.revision !== restored.revision) {
      const reason = `the snapshot is at revision ${saved.revision}, but the restored copy is at revision ${restored.revision}`;
      return { kind: 'different', reason };
    }
    const options = { version, name: identity.name };
    return await withPrivateMember({ client, cluster, ctx }, scratch, options, (member) =>
      compare(source, member, saved.revision),
    );
  } finally {
    // Use a new signal, so that the cleanup also runs after cancellation.
    await cleanUp({ ...ctx, signal: AbortSignal.timeout(120_000) });
  }
}

/**
 * etcd's hashes are comparable only at the same revision and compaction revision, so the copy is compacted if
 * the live member has been compacted since the snapshot.
 */
async function compare(
  source: SnapshotSource,
  copy: PrivateMember,
  lastRevision: number,
): Promise<RestoreResult> {
  try {
    // Revision 0 means the current one. Only the compaction revision of this result is used.
    const first = await readHash(copy, copy.node, 0);
    // Use the file's revision, because expiring leases can advance the running copy. The file reports the
    // revision of its last key, which is too low for an empty keyspace (revision 1) or if compaction removed
    // a final deletion.
    const revision = Math.max(1, lastRevision, first.compactRevision);
    const { compactRevision } = first;
    const live = await readHashAt(source, source.node, { revision, compactRevision });
    const keys = await countKeys(copy, copy.node, revision);
    if (live.compactRevision > compactRevision) {
      await compactCopy(copy, live.compactRevision);
    }
    const at = { revision, compactRevision: live.compactRevision };
    const restored = await readHashAt(copy, copy.node, at);
    const reason = `${source.node} has ${formatHash(live)}, but the restored snapshot has ${formatHash(restored)}`;
    switch (sameHash(live, restored)) {
      case true:
        return { kind: 'same', content: `revision ${revision}, ${keys} keys` };
      case false:
        return { kind: 'different', reason };
      case undefined:
        return { kind: 'inconclusive', reason };
    }
  } catch (error) {
    // The live member was compacted during the comparison ("required revision has been compacted").
    if (error instanceof EtcdError && error.code === grpcCode.outOfRange) {
      return {
        kind: 'inconclusive',
        reason: `could not compare ${source.node} with the restored snapshot: ${error.message}`,
      };
    }
    throw error;
  }
}

export const unverified = (path: string, reason: string, cause?: unknown): RollgateError =>
  new RollgateError(
    'BACKUP_UNVERIFIED',
    `could not verify snapshot ${path}: ${reason}`,
    cause instanceof RollgateError
      ? cause.remedy
      : 'Check that the etcd members are healthy and that the worker and the members have enough free disk space, then retry.',
    { cause },
  );
