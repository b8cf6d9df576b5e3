import { once } from 'node:events';
import { constants } from 'node:fs';
import { copyFile, open, stat } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { duration } from '../../../../core/format.js';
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
} from '../../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { poll } from '../../../util/poll.js';
import { orUnknown } from '../../failures.js';
import { settingsOf } from '../client.js';
import type { EtcdContext } from '../context.js';

/*
 * A private member is a temporary, isolated etcd process on a scratch node, with which backups and cluster
 * formation verify a copy of some data.
 */

/** A connection to a running private member, which can be queried like any other member. */
export interface PrivateMember extends EtcdContext {
  readonly node: string;
}

/** A small copy becomes healthy within two seconds, but a large one takes much longer to load. */
const startTimeoutMs = 300_000;
const pollMs = 100;
const stopLimits = { timeoutMs: 60_000, pollMs: 20 };
/** Another process may bind a free port before etcd does. */
const startAttempts = 3;

/**
 * The flags in `settings.args` that a copy needs. Other flags could open listeners, purge or compact data, or
 * refer to the original's files.
 */
const keptArguments = /^--(quota-backend-bytes|max-request-bytes|max-txn-ops)=/;

/**
 * A proxy address that refuses all connections. If the copy unexpectedly lists other members, it must not
 * reach them, because it would acknowledge entries under the original's identity. Go bypasses proxies for
 * loopback addresses (`ProxyFromEnvironment` in net/http), so callers must still ensure that the data lists
 * no other member.
 */
const deadProxy = 'http://127.0.0.1:9';
const isolationEnv = { HTTP_PROXY: deadProxy, HTTPS_PROXY: deadProxy, NO_PROXY: '', no_proxy: '' };

/**
 * Starts a single-member cluster on the data of `scratch`, calls `use`, and stops the member. The member
 * listens on free loopback ports without TLS. A process left by an earlier attempt is stopped first.
 * @param options The etcd version to run and the member name to publish.
 * @throws HOST_START_FAILED, HOST_UNKNOWN, ARTIFACT_ABSENT, ARTIFACT_MISMATCH, or any error from `use`.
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
    await waitUntilHealthy(member, scratch);
    return await use(member);
  } finally {
    // Use a new signal, because nothing else would stop the process after the activity is canceled.
    await stopPrivateMember(scratch, { ...ctx, signal: AbortSignal.timeout(stopLimits.timeoutMs * 2) });
  }
}

export const stopPrivateMember = (host: NodeHost, ctx: EffectContext): Promise<void> =>
  host.lifecycle.stop(lookupSpec(host.node), stopLimits, ctx);

/** Returns a launch specification for finding or stopping the process, for which the ports are irrelevant. */
const lookupSpec = (node: NodeSpec): LaunchSpec =>
  privateLaunch(node, { name: node.id, client: 0, peer: 0 }, []);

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
    const launch = privateLaunch(scratch, { name, client, peer }, args);
    await software.install(version, artifact, launch, ctx);
    try {
      await lifecycle.start(launch, ctx);
    } catch (error) {
      const portInUse = error instanceof RollgateError && error.message.includes('address already in use');
      if (!portInUse || attempt === startAttempts) throw error;
      continue;
    }
    return {
      ...cluster,
      // The client caches authentication tokens by cluster name, and the original's token is invalid on the
      // copy.
      name: `${cluster.name}-private-${client}`,
      settings: { ...cluster.settings, tls: undefined },
      nodes: [{ ...scratch, address: `127.0.0.1:${client}` }],
    };
  }
}

function privateLaunch(
  scratch: NodeSpec,
  { name, client, peer }: { name: string; client: number; peer: number },
  args: readonly string[],
): LaunchSpec {
  const directory = DataDirectory.parse(scratch.host) ?? '';
  const [clientUrl, peerUrl] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`];
  return {
    executable: 'etcd',
    args: [
      ...args.filter((arg) => keptArguments.test(arg)),
      `--name=${name}`,
      `--data-dir=${directory}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      // etcd uses these flags only if the directory is empty. They prevent it from bootstrapping a cluster in
      // that case.
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=${name}=${peerUrl}`,
      '--initial-cluster-state=existing',
    ],
    env: isolationEnv,
    stopSignal: 'SIGTERM',
  };
}

/** Fails immediately if the process exits. */
async function waitUntilHealthy(
  { client, cluster, ctx }: EtcdContext,
  { node: scratch, lifecycle }: NodeHost,
): Promise<void> {
  const readHealth = async (): Promise<Observed<string>> => {
    const status = await lifecycle.status(lookupSpec(scratch), ctx);
    if (status.kind === 'stopped') throw exitedEarly(scratch);
    // An exceeded quota blocks only writes.
    return orUnknown(client.get(cluster, scratch.id, '/health?exclude=NOSPACE', { signal: ctx.signal }), ctx);
  };
  const isHealthy = (health: Observed<string>): boolean => valueOf(health)?.includes('"true"') === true;
  const health = await poll(readHealth, isHealthy, { timeoutMs: startTimeoutMs, pollMs }, ctx);
  if (isHealthy(health)) return;
  throw new RollgateError(
    'HOST_START_FAILED',
    `the temporary etcd instance that verifies the copied data in ${DataDirectory.parse(scratch.host) ?? scratch.id} did not become healthy within ${duration(startTimeoutMs)}: ${health.kind === 'known' ? health.value : health.reason}`,
    'Check the temporary etcd log (../log/node.log, relative to the copied data directory).',
  );
}

const exitedEarly = (scratch: NodeSpec): RollgateError =>
  new RollgateError(
    'HOST_START_FAILED',
    `the temporary etcd instance that verifies the copied data in ${DataDirectory.parse(scratch.host) ?? scratch.id} exited during startup`,
    'Check the temporary etcd log (../log/node.log, relative to the copied data directory). The data may be corrupt or may have been written by a newer etcd version.',
  );

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  try {
    await Promise.all(servers.map((server) => once(server.listen(0, '127.0.0.1'), 'listening')));
    return servers.map((server) => (server.address() as AddressInfo).port);
  } finally {
    await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  }
}

/** The worker writes to the directory directly, so it must run on the same host. */
export async function ensureScratchDirectory(host: NodeHost, ctx: EffectContext): Promise<string> {
  await host.data.create(ctx);
  const path = (await host.data.inspect(ctx))?.path;
  try {
    if (path !== undefined) {
      await stat(path);
      return path;
    }
  } catch (error) {
    throw inaccessible(host.node, messageOf(error), error);
  }
  throw inaccessible(host.node, 'the directory does not exist');
}

const inaccessible = (scratch: NodeSpec, reason: string, cause?: unknown): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `the temporary directory for ${scratch.id} was created, but this worker cannot access it: ${reason}`,
    "Run the worker on the node's host, because snapshots are restored from the worker's local disk.",
    { cause },
  );

/** The target must not exist. */
export async function copyIntoDirectory(from: string, directory: string, name: string): Promise<string> {
  const to = join(directory, name);
  await copyFile(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  await chownToDirectoryOwner(to, directory);
  return to;
}

export async function chownToDirectoryOwner(path: string, directory: string): Promise<void> {
  // The node's user controls the directory and could replace the file with a symbolic link to gain another
  // file.
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const [current, owner] = [await file.stat(), await stat(directory)];
    if (current.uid !== owner.uid || current.gid !== owner.gid) await file.chown(owner.uid, owner.gid);
    await file.sync();
  } finally {
    await file.close();
  }
}
