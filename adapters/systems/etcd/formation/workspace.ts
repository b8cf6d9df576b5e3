import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { EffectContext, NodeHost, NodeId, NodeSpec } from '../../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../../core/index.js';
import { readJson, writeJson } from '../../backup-file.js';
import { settingsOf } from '../client.js';
import type { EtcdContext, EtcdOperation } from '../context.js';
import { requireWalInDataDir } from '../membership/start-member.js';
import { stopPrivateMember } from '../backup/private-member.js';
import { launch } from '../launch.js';

/** The node that becomes the seed, and the scratch nodes used to build its data. */
export interface Workspace extends EtcdContext {
  readonly node: NodeSpec;
  readonly host: NodeHost;
  /** A copy of the standalone data, from which the snapshot is taken. */
  readonly snapshotCopy: NodeHost;
  /** The directory for the snapshot and the milestone files. */
  readonly files: NodeHost;
  /** The restored data, until finalization moves it to the node's data directory. */
  readonly seed: NodeHost;
  /** A copy of the restored data, which is started for verification. */
  readonly seedCopy: NodeHost;
  /** A copy of the standalone data for planning. It is separate because a plan can run at any time. */
  readonly inspectionCopy: NodeHost;
}

export function openWorkspace(etcd: EtcdOperation, seed: NodeId): Workspace {
  requireWalInDataDir(settingsOf(etcd.cluster));
  const node = nodeSpec(etcd.cluster, seed);
  const host = etcd.host(node);
  const scratch = (name: string) => etcd.host(host.scratch.node(name));
  return {
    ...etcd,
    node,
    host,
    snapshotCopy: scratch('formation-copy'),
    files: scratch('formation'),
    seed: scratch('formation-seed'),
    seedCopy: scratch('formation-look'),
    inspectionCopy: scratch('formation-inspected'),
  };
}

/**
 * A JSON file that records a completed step. The milestones below are declared in the order in which they are
 * written.
 */
interface Milestone<T> {
  readonly name: string;
  readonly schema: z.ZodType<T>;
}

const milestone = <T>(name: string, schema: z.ZodType<T>): Milestone<T> => ({ name, schema });

/** `sha256` is the file's digest, `hash` is etcd's keyspace hash, and `content` is a summary for display. */
export const snapshotTaken = milestone(
  'snapshot',
  z.strictObject({
    /** The fingerprint of the standalone data directory at the time of the snapshot. */
    fingerprint: z.string(),
    version: z.string(),
    path: z.string(),
    sha256: z.string(),
    bytes: z.number(),
    content: z.string(),
    hash: z.string(),
  }),
);

/** `sha256` is the snapshot's digest, and `token` is the initial cluster token. */
export const seedRestored = milestone(
  'restored',
  z.strictObject({ sha256: z.string(), version: z.string(), token: z.string(), peerUrl: z.string() }),
);

/**
 * This milestone is written before the standalone data is moved to `kept`. The swap must then be either
 * completed or reverted.
 */
export const finalizing = milestone('finalize', z.strictObject({ suffix: z.string(), kept: z.string() }));

const recordPath = (directory: string, { name }: { name: string }): string => join(directory, `${name}.json`);

export const readMilestone = async <T>(
  directory: string | undefined,
  step: Milestone<T>,
): Promise<T | undefined> =>
  directory === undefined ? undefined : readJson(recordPath(directory, step), step.schema);

export const writeMilestone = <T>(directory: string, step: Milestone<T>, record: T): Promise<void> =>
  writeJson(recordPath(directory, step), record);

export const deleteMilestone = (directory: string, step: { name: string }): Promise<void> =>
  rm(recordPath(directory, step), { force: true });

export const filesDirectory = async (workspace: Workspace): Promise<string | undefined> =>
  (await workspace.files.data.inspect(workspace.ctx))?.path;

/** An earlier attempt may have left etcd running on `to`. */
export async function copyData(
  { cluster, node, ctx }: Workspace,
  from: NodeHost,
  to: NodeHost,
): Promise<void> {
  await stopPrivateMember(to, ctx);
  await from.copies.copyTo(to.node, launch(cluster, node.id), ctx);
}

export async function hasData(host: NodeHost, ctx: EffectContext): Promise<boolean> {
  const facts = await host.data.inspect(ctx);
  return facts !== undefined && !facts.empty;
}

export const missingError = (workspace: Workspace, item: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `cannot continue forming cluster ${workspace.cluster.name} on ${workspace.node.id}: ${item} is missing`,
    'Run the cluster formation again. Completed work is detected and reused.',
  );
