import { once } from 'node:events';
import { constants } from 'node:fs';
import { copyFile, open, stat } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { duration } from '../../../core/format.js';
import {
  type ClusterSpec,
  type DirectoryArtifact,
  type EffectContext,
  type NodeHost,
  type LaunchSpec,
  messageOf,
  type NodeSpec,
  type Observed,
  RollgateError,
  valueOf,
} from '../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { poll } from '../../../util/poll.js';
import { orUnknown } from '../../failures.js';
import { settingsOf } from '../client.js';
import type { EtcdContext } from '../context.js';

/** A member that runs on a copy of ours for a moment; the client of {@link EtcdClient} reaches it as any other. */
export interface PrivateMember extends EtcdContext {
  readonly node: string;
}

/** Much data takes long to be read; a small copy is healthy after half a second to two seconds. */
const healthyMs = 300_000;
const pollMs = 100;
const stop = { timeoutMs: 60_000, pollMs: 20 };
/** Somebody may take a free port before etcd does. */
const startAttempts = 3;

/** What of the arguments in the settings matters for reading a copy. Others listen, purge, compact or name files. */
const keptArguments = /^--(quota-backend-bytes|max-request-bytes|max-txn-ops)=/;

/**
 * No peer is reached through a proxy that refuses every connection: should the copy know of other members after all,
 * it must not talk to them, because it would confirm entries in the name of the original. Go passes over proxies for
 * the loopback interface (`ProxyFromEnvironment` of net/http), so the callers see to it that there are none.
 */
const nowhere = 'http://127.0.0.1:9';
const isolated = { HTTP_PROXY: nowhere, HTTPS_PROXY: nowhere, NO_PROXY: '' };

/**
 * Start the data of a scratch node as a one-member cluster that listens on free ports of the loopback interface
 * alone, without TLS, use it, and stop it. A process that an earlier call has left there is stopped first.
 * @param name as it publishes itself
 * @throws HOST_START_FAILED, HOST_UNKNOWN, ARTIFACT_ABSENT, ARTIFACT_MISMATCH and what `use` throws
 */
export async function withPrivateMember<T>(
  deps: EtcdContext,
  scratch: NodeHost,
  options: { version: string; name: string },
  use: (member: PrivateMember) => Promise<T>,
): Promise<T> {
  const { cluster, ctx } = deps;
  const artifact = cluster.artifacts[options.version];
  if (artifact?.path === undefined) throw artifactAbsent(cluster, options.version);
  await stopPrivateMember(scratch, ctx);
  try {
    const member = { ...deps, node: scratch.node.id, cluster: await start(deps, scratch, options, artifact) };
    await untilHealthy(member, scratch);
    return await use(member);
  } finally {
    // Also when the effect is cancelled: nothing else would ever stop it.
    await stopPrivateMember(scratch, { ...ctx, signal: AbortSignal.timeout(stop.timeoutMs * 2) });
  }
}

/** Stop what an earlier call may have left running on a scratch node. */
export const stopPrivateMember = (host: NodeHost, ctx: EffectContext): Promise<void> =>
  host.lifecycle.stop(launchOf(host.node, { name: host.node.id, client: 0, peer: 0 }, []), stop, ctx);

export const artifactAbsent = (cluster: ClusterSpec, version: string): RollgateError =>
  new RollgateError(
    'ARTIFACT_ABSENT',
    `the cluster file specifies no installation directory for ${version} (declared versions: ${Object.keys(cluster.artifacts).join(', ') || 'none'})`,
    `Add ${version} to spec.artifacts of ${cluster.name}, with the path of a directory that contains etcd and etcdutl.`,
  );

/** Starts the member and returns the single-node cluster through which the client reaches it. */
async function start(
  { cluster, ctx }: EtcdContext,
  { node: scratch, software, lifecycle }: NodeHost,
  { version, name }: { version: string; name: string },
  artifact: DirectoryArtifact,
): Promise<ClusterSpec> {
  const { args } = settingsOf(cluster);
  for (let attempt = 1; ; attempt++) {
    const [client = 0, peer = 0] = await freePorts(2);
    const launch = launchOf(scratch, { name, client, peer }, args);
    await software.install(version, artifact, launch, ctx);
    try {
      await lifecycle.start(launch, ctx);
    } catch (error) {
      const taken = error instanceof RollgateError && error.message.includes('address already in use');
      if (!taken || attempt === startAttempts) throw error;
      continue;
    }
    return {
      ...cluster,
      // Tokens of etcd's authentication are kept by this name, and one of the original is none here.
      name: `${cluster.name}-private-${client}`,
      settings: { ...cluster.settings, tls: undefined },
      nodes: [{ ...scratch, address: `127.0.0.1:${client}` }],
    };
  }
}

function launchOf(
  scratch: NodeSpec,
  { name, client, peer }: { name: string; client: number; peer: number },
  args: readonly string[],
): LaunchSpec {
  const directory = DataDirectory.parse(scratch.host) ?? '';
  const [clientUrl, ownPeer] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
  return {
    executable: 'etcd',
    args: [
      ...args.filter((arg) => keptArguments.test(arg)),
      `--name=${name}`,
      `--data-dir=${directory}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${ownPeer}`,
      // The data has its own; these count only for a directory without data, which must not become a cluster.
      `--initial-advertise-peer-urls=${ownPeer}`,
      `--initial-cluster=${name}=${ownPeer}`,
      '--initial-cluster-state=existing',
    ],
    env: isolated,
    stopSignal: 'SIGTERM',
  };
}

async function untilHealthy(
  { client, cluster, ctx }: EtcdContext,
  { node: scratch, lifecycle }: NodeHost,
): Promise<void> {
  const readHealth = async (): Promise<Observed<string>> => {
    const launch = launchOf(scratch, { name: scratch.id, client: 0, peer: 0 }, []);
    const status = await lifecycle.status(launch, ctx);
    if (status.kind === 'stopped') throw ended(scratch);
    // An exceeded quota blocks only writes.
    return orUnknown(client.get(cluster, scratch.id, '/health?exclude=NOSPACE', { signal: ctx.signal }), ctx);
  };
  const isHealthy = (health: Observed<string>): boolean => valueOf(health)?.includes('"true"') === true;
  const health = await poll(readHealth, isHealthy, { timeoutMs: healthyMs, pollMs }, ctx);
  if (isHealthy(health)) return;
  throw new RollgateError(
    'HOST_START_FAILED',
    `the temporary etcd instance that verifies the copied data in ${DataDirectory.parse(scratch.host) ?? scratch.id} did not become healthy within ${duration(healthyMs)}: ${health.kind === 'known' ? health.value : health.reason}`,
    'Check the temporary etcd log (../log/node.log, relative to the copied data directory).',
  );
}

const ended = (scratch: NodeSpec): RollgateError =>
  new RollgateError(
    'HOST_START_FAILED',
    `the temporary etcd instance that verifies the copied data in ${DataDirectory.parse(scratch.host) ?? scratch.id} exited during startup`,
    'Check the temporary etcd log (../log/node.log, relative to the copied data directory). The data may be corrupt or may have been written by a newer etcd version.',
  );

/** Ports of the loopback interface that are free now, all different. */
async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  try {
    await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
    return servers.map((server) => (server.address() as AddressInfo).port);
  } finally {
    await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  }
}

/**
 * The data directory of a scratch node, made when it is not there. Files of ours are put there directly, so the
 * worker must be on the node's host.
 * @throws HOST_UNKNOWN also when the worker does not see the directory
 */
export async function scratchDirectory(host: NodeHost, ctx: EffectContext): Promise<string> {
  await host.data.create(ctx);
  const path = (await host.data.inspect(ctx))?.path;
  try {
    if (path !== undefined) {
      await stat(path);
      return path;
    }
  } catch (error) {
    throw notHere(host.node, messageOf(error), error);
  }
  throw notHere(host.node, 'the directory does not exist');
}

const notHere = (scratch: NodeSpec, why: string, cause?: unknown): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `the temporary directory for ${scratch.id} was created, but this worker cannot access it: ${why}`,
    "Run the worker on the node's host, because snapshots are restored from the worker's local disk.",
    { cause },
  );

/** Copy a file there for the node's user to read; flushed. Nothing of that name may be there. @returns its path */
export async function placeFile(from: string, directory: string, name: string): Promise<string> {
  const to = join(directory, name);
  await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  await giveAway(to, directory);
  return to;
}

/** Give a file of ours to the owner of the directory that it is in, and flush it. */
export async function giveAway(path: string, directory: string): Promise<void> {
  // The directory is the node's user's: a link in place of the file must not make us give away another one.
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const [own, owner] = [await file.stat(), await stat(directory)];
    if (own.uid !== owner.uid || own.gid !== owner.gid) await file.chown(owner.uid, owner.gid);
    await file.sync();
  } finally {
    await file.close();
  }
}
