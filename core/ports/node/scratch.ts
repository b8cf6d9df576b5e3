import type { ArtifactSpec, DirectoryArtifact, NodeSpec } from '../../spec.js';
import type { EffectContext } from '../context.js';
import type { LaunchSpec } from './lifecycle.js';

/** Provides temporary nodes on the worker's host, for example to verify an etcd backup by restoring it. */
export interface NodeScratch {
  /**
   * Returns the spec of a temporary node, with its own directory, in which rollgate can work on a copy of the
   * node's data. The temporary node is always on the worker's host. If the original is also on that host, both
   * run as the same user. Otherwise, their `host.kind` values can differ.
   *
   * @param name A single word that identifies the temporary node.
   */
  node(name: string): NodeSpec;
  /**
   * Makes the binaries of a version available to the temporary nodes that `scratch.node` returns.
   * Binaries on a remote host are copied to `copy.directory` on the worker's host.
   *
   * @throws `ARTIFACT_ABSENT` or `HOST_UNKNOWN`.
   */
  fetchBinaries(
    version: string,
    artifact: ArtifactSpec | undefined,
    copy: { readonly names: readonly string[]; readonly directory: string },
    ctx: EffectContext,
  ): Promise<DirectoryArtifact>;
}

/** Copies, moves and removes whole data directories on one host. Temporary nodes and cluster formation need it. */
export interface NodeCopies {
  /**
   * Copies the data of a stopped node to another node. The entire target data directory is replaced after the
   * copy is complete and flushed to disk.
   *
   * @throws `HOST_UNKNOWN`.
   */
  copyTo(to: NodeSpec, launch: LaunchSpec, ctx: EffectContext): Promise<void>;
  /**
   * Moves data from this node to node `to` by renaming the data directory. The destination directory must
   * not exist yet. This method is idempotent, and succeeds if the data was already moved.
   */
  moveTo(to: NodeSpec, ctx: EffectContext): Promise<void>;
  /**
   * Removes the entire directory of a temporary node that `scratch.node` returned.
   *
   * @throws `HOST_PATH_REFUSED` if the node is not a temporary node from `scratch.node`.
   */
  removeScratch(ctx: EffectContext): Promise<void>;
}
