import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { EffectContext, NodeHost, NodeId, NodeSpec } from '../../../core/index.js';
import { nodeSpec, RollgateError } from '../../../core/index.js';
import { readJson, writeJson } from '../../backup-file.js';
import { settingsOf } from '../client.js';
import type { EtcdContext, EtcdOperation } from '../context.js';
import { requireLogInside } from '../membership/start-member.js';

/** The node that becomes the seed, and the scratch nodes where it is made. */
export interface Places extends EtcdContext {
  readonly node: NodeSpec;
  readonly host: NodeHost;
  /** A copy of the standalone, to take the snapshot from. */
  readonly copy: NodeHost;
  /** The snapshot and our records. */
  readonly files: NodeHost;
  /** The seed until it is put in its place. */
  readonly seed: NodeHost;
  /** A copy of the seed, to look at it. */
  readonly look: NodeHost;
  /** A copy of the standalone, to look at it; apart, because a plan may be made at any time. */
  readonly inspected: NodeHost;
}

/** @throws SYSTEM_REFUSED where the log is kept apart from the data */
export function placesOf(etcd: EtcdOperation, seed: NodeId): Places {
  requireLogInside(settingsOf(etcd.cluster));
  const node = nodeSpec(etcd.cluster, seed);
  const host = etcd.host(node);
  const scratch = (name: string) => etcd.host(host.scratch.node(name));
  return {
    ...etcd,
    node,
    host,
    copy: scratch('formation-copy'),
    files: scratch('formation'),
    seed: scratch('formation-seed'),
    look: scratch('formation-look'),
    inspected: scratch('formation-inspected'),
  };
}

/** A record of ours that something has been reached; they are made in the order in which they stand here. */
interface Milestone<T> {
  readonly name: string;
  readonly schema: z.ZodType<T>;
}

const milestone = <T>(name: string, schema: z.ZodType<T>): Milestone<T> => ({ name, schema });

export const snapshotTaken = milestone(
  'snapshot',
  z.strictObject({
    /** Of the standalone's data when it was taken. */
    fingerprint: z.string(),
    version: z.string(),
    path: z.string(),
    sha256: z.string(),
    bytes: z.number(),
    content: z.string(),
    hash: z.string(),
  }),
);

export const seedRestored = milestone(
  'restored',
  z.strictObject({ sha256: z.string(), version: z.string(), token: z.string(), peerUrl: z.string() }),
);

/** Written before the standalone's data is moved: from then on it must end in one of two ways. */
export const finalizing = milestone('finalize', z.strictObject({ suffix: z.string(), kept: z.string() }));

const recordPath = (directory: string, { name }: { name: string }): string => join(directory, `${name}.json`);

/** @param directory of {@link Places.files}. @returns `undefined` when it was not reached */
export const readMilestone = async <T>(
  directory: string | undefined,
  of: Milestone<T>,
): Promise<T | undefined> =>
  directory === undefined ? undefined : readJson(recordPath(directory, of), of.schema);

export const writeMilestone = <T>(directory: string, of: Milestone<T>, record: T): Promise<void> =>
  writeJson(recordPath(directory, of), record);

export const forgetMilestone = (directory: string, of: { name: string }): Promise<void> =>
  rm(recordPath(directory, of), { force: true });

/** The directory of our records, if there is one. */
export const filesDirectory = async (places: Places): Promise<string | undefined> =>
  (await places.files.data.inspect(places.ctx))?.path;

/** Whether a node has data. */
export async function hasData(host: NodeHost, ctx: EffectContext): Promise<boolean> {
  const facts = await host.data.inspect(ctx);
  return facts !== undefined && !facts.empty;
}

export const missing = (places: Places, what: string): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `cannot continue forming cluster ${places.cluster.name} on ${places.node.id}: ${what} is missing`,
    'Run the cluster formation again. Completed work is detected and reused.',
  );
