import { z } from 'zod';
import {
  type EffectContext,
  type NodeHost,
  messageOf,
  type NodeId,
  nodeSpec,
  notTried,
  type Obstacle,
  RollgateError,
} from '../../../../core/index.js';
import type { GrowthPreflight, GrowthRequest } from '../../../../core/ports/growth.js';
import { withOnly } from '../../../../core/with-only.js';
import { settingsOf } from '../client.js';
import { type EtcdOperation, post } from '../context.js';
import { isLoopback } from '../discover.js';
import { peerUrl } from '../launch.js';
import { hex, withoutScheme } from '../member-list.js';
import { memberOf, type LeaderView, readLeaderView } from '../membership/change.js';
import { requireWalInDataDir } from '../membership/start-member.js';
import { runOnHost } from '../process.js';
import { unitObstacles } from './unit-obstacles.js';
import { hostPart } from '../../../util/address.js';

interface Inspection extends EtcdOperation {
  readonly request: GrowthRequest;
  readonly view: LeaderView;
}

/** Privileges and member restarts are not checked here, because every plan checks them. */
export async function inspectGrowth(
  etcd: EtcdOperation,
  request: GrowthRequest,
): Promise<Pick<GrowthPreflight, 'obstacles' | 'effects'>> {
  const existing = withOnly(etcd.cluster, [...request.members, ...request.rebuild, ...request.begun]);
  const view = await readLeaderView({ ...etcd, cluster: existing });
  const check = { ...etcd, request, view };
  const joiners = [...request.rebuild, ...request.add];
  const obstacles = await Promise.all(joiners.map((node) => joinerObstacles(check, node)));
  const fill = ['adds the node to the cluster as a learner (non-voting member)'];
  if (etcd.cluster.nodes.some((node) => etcd.host(node).lifecycle.usesServiceConfig)) {
    fill.push(
      "runs etcd outside systemd, with the unit's settings, to copy the cluster's data; the node's systemd unit cannot start during this initial sync",
    );
  }
  return {
    obstacles: [...loopbackObstacles(check), ...obstacles.flat()],
    effects: { fill, admit: ['promotes the learner to a voting member'] },
  };
}

const peerOf = ({ cluster }: Inspection, node: NodeId): string =>
  withoutScheme(peerUrl(settingsOf(cluster), node));

/**
 * Reports members whose loopback peer URL other hosts cannot reach. This is etcd's default and goes unnoticed
 * on a standalone node.
 */
function loopbackObstacles({ cluster, request, view }: Inspection): Obstacle[] {
  const { peers, peerTls } = settingsOf(cluster);
  if (Object.values(peers).every(isLoopback)) return [];
  return request.members.flatMap((node) => {
    const member = memberOf(view, node);
    const peer = peers[node] ?? '';
    if (member === undefined || !isLoopback(peer)) return [];
    const { address } = nodeSpec(cluster, node);
    const port = peer.slice(peer.lastIndexOf(':'));
    const suggested = `${isLoopback(address) ? 'HOST_ADDRESS' : hostPart(address)}${port}`;
    const url = `${peerTls ? 'https' : 'http'}://${suggested}`;
    return [
      {
        code: 'PEER_UNREACHABLE',
        node,
        message: `the peer URL of ${node} is ${member.peerUrls.join(', ')}, which other hosts cannot reach`,
        remedy: `Configure ${node} to listen on ${url} (listen-peer-urls requires an IP address) and restart it. Then run "etcdctl member update ${hex(member.id)} --peer-urls=${url}", and set "${node}: ${suggested}" in spec.settings.peers.`,
      },
    ];
  });
}

async function joinerObstacles(check: Inspection, node: NodeId): Promise<Obstacle[]> {
  const { cluster, view, ctx } = check;
  const spec = nodeSpec(cluster, node);
  const host = check.host(spec);
  const takenNames = [
    ...view.members.filter((m) => m.node !== node).map((m) => m.name),
    ...cluster.nodes.map((n) => n.id).filter((id) => id !== node),
  ];
  try {
    requireWalInDataDir(settingsOf(cluster));
    return [
      ...(host.lifecycle.usesServiceConfig ? await unitObstacles(host, cluster, takenNames, ctx) : []),
      ...(await networkObstacles(check, node)),
      ...(await diskObstacles(check, node)),
    ];
  } catch (error) {
    ctx.signal.throwIfAborted();
    // An unreachable host or member says nothing about the settings, so report that the checks could not run.
    if (error instanceof RollgateError && ['HOST_UNKNOWN', 'SYSTEM_UNREACHABLE'].includes(error.code))
      return [notTried(node, error.message)];
    const remedy =
      error instanceof RollgateError
        ? error.remedy
        : `Make sure that the operating system user for ${node} (host.user) can run etcd and read the etcd configuration and certificates.`;
    return [{ code: 'JOINER_SETTINGS', node, message: messageOf(error), remedy }];
  }
}

/**
 * Opens a TCP connection from the host of `from` with bash's `/dev/tcp`. Returns the error text, or
 * undefined on success.
 */
async function whyCannotConnect(
  { host, cluster, ctx }: Inspection,
  from: NodeId,
  address: string,
): Promise<string | undefined> {
  const spec = nodeSpec(cluster, from);
  // For example, `[::1]:2380` becomes `/dev/tcp/::1/2380`.
  const path = address.replace(/^\[?(.*?)\]?:(\d+)$/, '/dev/tcp/$1/$2');
  // `: <>PATH` only opens the connection. LC_ALL=C keeps the error in English, because the caller matches it.
  // The result is the first line of the error without bash's prefix. A timeout prints nothing.
  const args = ['-uc', `LC_ALL=C timeout 5 bash -c ': <>"$0"' "$0"`, path];
  const tool = { artifact: '/bin', executable: 'sh', args, timeoutMs: 20_000 };
  const { code, stderr } = await host(spec).exec.run(tool, ctx);
  if (code === 0) return undefined;
  return stderr.replace(/\n.*/s, '').replace(/^\/dev\/tcp\S*: (line \d+: )?/, '') || 'timed out after 5 s';
}

/**
 * Checks that a new node's addresses are unused and that peer traffic passes in both directions. The joining
 * node is not listening yet, so "connection refused" counts as reachable. A firewall usually causes a
 * different error.
 */
async function networkObstacles(check: Inspection, node: NodeId): Promise<Obstacle[]> {
  const { cluster, request, view, host } = check;
  const spec = nodeSpec(cluster, node);
  const joinerPeer = peerOf(check, node);
  const obstacles: Obstacle[] = [];
  const unreachable = (from: NodeId, to: NodeId, reason: string): Obstacle => ({
    code: 'PEER_UNREACHABLE',
    node: to,
    message: `${from} cannot connect to ${to} at peer address ${peerOf(check, to)}: ${reason}`,
    remedy: `Allow traffic on the peer port between the two hosts, and check that listen-peer-urls on ${to} includes the peer address.`,
  });
  // A successful connection means that the address is taken. A node that is being rebuilt or has started to
  // join may be listening itself.
  if (request.add.includes(node) && !request.begun.includes(node)) {
    for (const address of [joinerPeer, spec.address]) {
      if ((await whyCannotConnect(check, view.leader, address)) !== undefined) continue;
      const message = `address ${address} of new node ${node} is already in use`;
      obstacles.push({
        code: 'JOINER_SETTINGS',
        node,
        message,
        remedy: `Stop the process that is listening on ${address}, or assign a different address to ${node}.`,
      });
    }
  }
  // Local nodes share one host, so there is no network to check.
  if (!host(spec).lifecycle.usesServiceConfig) return obstacles;
  // `loopbackObstacles` covers the members with a loopback peer address.
  for (const member of request.members.filter((id) => !isLoopback(peerOf(check, id)))) {
    const outbound = await whyCannotConnect(check, node, peerOf(check, member));
    if (outbound !== undefined) obstacles.push(unreachable(node, member, outbound));
    const inbound = await whyCannotConnect(check, member, joinerPeer);
    if (inbound !== undefined && !inbound.includes('refused'))
      obstacles.push(unreachable(member, node, inbound));
  }
  return obstacles;
}

const DatabaseSize = z.looseObject({ dbSize: z.coerce.number() });
/** etcd preallocates two WAL files of 64 MB each. */
const walBytes = 128_000_000;

/** A rebuild frees no disk space, because the previous data is kept on the same volume. */
async function diskObstacles(check: Inspection, node: NodeId): Promise<Obstacle[]> {
  const { host, cluster, request, view, ctx } = check;
  if (request.begun.includes(node)) return [];
  const spec = nodeSpec(cluster, node);
  const facts = await host(spec).data.inspect(ctx);
  // The value is undefined, which skips the check, for a node with neither a data directory nor a service.
  const free =
    facts?.freeBytes ??
    (host(spec).lifecycle.usesServiceConfig && (await readParentFreeBytes(host(spec), ctx)));
  const { dbSize } = await post(check, view.leader, '/v3/maintenance/status', {}, DatabaseSize);
  if (free === undefined || free >= dbSize + walBytes) return [];
  const message = `${node} has ${free} bytes of free disk space, but the database and WAL require ${dbSize + walBytes} bytes`;
  return [{ code: 'DISK_TOO_SMALL', node, message, remedy: `Free up disk space on the host of ${node}.` }];
}

/** Commands for a node without a data directory run where the directory will be created. */
const readParentFreeBytes = async (host: NodeHost, ctx: EffectContext): Promise<number> =>
  Number((await runOnHost(host, ['df', '-B1', '--output=avail', '.'], ctx)).split('\n')[1]);
