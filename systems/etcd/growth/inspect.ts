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
} from '../../../core/index.js';
import type { GrowthProspect, WantedGrowth } from '../../../core/ports/growth.js';
import { withOnly } from '../../../core/with-only.js';
import { settingsOf } from '../client.js';
import { type EtcdOperation, post } from '../context.js';
import { isLoopback } from '../discover.js';
import { peerUrl } from '../launch.js';
import { hex, withoutScheme } from '../member-list.js';
import { memberOf, type PrimaryView, readAsPrimary } from '../membership/change.js';
import { requireLogInside } from '../membership/start-member.js';
import { textOf } from '../process.js';
import { unitObstacles } from './unit-obstacles.js';

interface Look extends EtcdOperation {
  readonly wanted: WantedGrowth;
  readonly list: PrimaryView;
}

/** What would keep a node from joining. Rights, and the restart of the members, are tried for every plan. */
export async function inspectGrowth(
  etcd: EtcdOperation,
  wanted: WantedGrowth,
): Promise<Pick<GrowthProspect, 'obstacles' | 'effects'>> {
  const known = withOnly(etcd.cluster, [...wanted.members, ...wanted.rebuild, ...wanted.begun]);
  const list = await readAsPrimary({ ...etcd, cluster: known });
  const look = { ...etcd, wanted, list };
  const joiners = [...wanted.rebuild, ...wanted.add];
  const found = await Promise.all(joiners.map((node) => joinerObstacles(look, node)));
  const fill = ['adds the node to the cluster as a learner (non-voting member)'];
  if (etcd.cluster.nodes.some((node) => etcd.host(node).lifecycle.usesServiceConfig)) {
    fill.push(
      "runs etcd outside systemd, with the unit's settings, to copy the cluster's data; the node's systemd unit cannot start during this initial sync",
    );
  }
  return {
    obstacles: [...loopbackPeers(look), ...found.flat()],
    effects: { fill, admit: ['promotes the learner to a voting member'] },
  };
}

const peerOf = ({ cluster }: Look, node: NodeId): string => withoutScheme(peerUrl(settingsOf(cluster), node));

/** A single member has this by default, and nobody notices. */
function loopbackPeers({ cluster, wanted, list }: Look): Obstacle[] {
  const { peers, peerTls } = settingsOf(cluster);
  if (Object.values(peers).every(isLoopback)) return [];
  return wanted.members.flatMap((node) => {
    const member = memberOf(list, node);
    const peer = peers[node] ?? '';
    if (member === undefined || !isLoopback(peer)) return [];
    const { address } = nodeSpec(cluster, node);
    const port = peer.slice(peer.lastIndexOf(':'));
    const better = `${isLoopback(address) ? 'HOST_ADDRESS' : address.slice(0, address.lastIndexOf(':'))}${port}`;
    const url = `${peerTls ? 'https' : 'http'}://${better}`;
    return [
      {
        code: 'PEER_UNREACHABLE',
        node,
        message: `the peer URL of ${node} is ${member.peerUrls.join(', ')}, which other hosts cannot reach`,
        remedy: `Configure ${node} to listen on ${url} (listen-peer-urls requires an IP address) and restart it. Then run "etcdctl member update ${hex(member.id)} --peer-urls=${url}", and set "${node}: ${better}" in spec.settings.peers.`,
      },
    ];
  });
}

async function joinerObstacles(look: Look, node: NodeId): Promise<Obstacle[]> {
  const { cluster, list, ctx } = look;
  const spec = nodeSpec(cluster, node);
  const host = look.host(spec);
  const names = [
    ...list.members.filter((m) => m.node !== node).map((m) => m.name),
    ...cluster.nodes.map((n) => n.id).filter((id) => id !== node),
  ];
  try {
    requireLogInside(settingsOf(cluster));
    return [
      ...(host.lifecycle.usesServiceConfig ? await unitObstacles(host, cluster, names, ctx) : []),
      ...(await networkObstacles(look, node)),
      ...(await diskObstacles(look, node)),
    ];
  } catch (error) {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError && ['HOST_UNKNOWN', 'SYSTEM_UNREACHABLE'].includes(error.code))
      return [notTried(node, error.message)];
    const remedy =
      error instanceof RollgateError
        ? error.remedy
        : `Make sure that the operating system user for ${node} (host.user) can run etcd and read the etcd configuration and certificates.`;
    return [{ code: 'JOINER_SETTINGS', node, message: messageOf(error), remedy }];
  }
}

/** What a connection from the machine of a node meets; empty: something listens there. */
async function connect({ host, cluster, ctx }: Look, from: NodeId, address: string): Promise<string> {
  const spec = nodeSpec(cluster, from);
  const path = address.replace(/^\[?(.*?)\]?:(\d+)$/, '/dev/tcp/$1/$2');
  const args = ['-c', `LC_ALL=C timeout 5 bash -c ': <>"$0"' "$0"`, path];
  const { code, stderr } = await host(spec).exec.run(
    { artifact: '/bin', executable: 'sh', args, timeoutMs: 20_000 },
    ctx,
  );
  return code === 0
    ? ''
    : stderr.replace(/\n.*/s, '').replace(/^\/dev\/tcp\S*: (line \d+: )?/, '') || 'timed out after 5 s';
}

/** In both directions. A port on which nothing listens yet refuses; a firewall mostly does otherwise. */
async function networkObstacles(look: Look, node: NodeId): Promise<Obstacle[]> {
  const { cluster, wanted, list, host } = look;
  const spec = nodeSpec(cluster, node);
  const own = peerOf(look, node);
  const found: Obstacle[] = [];
  const unreached = (from: NodeId, to: NodeId, why: string): Obstacle => ({
    code: 'PEER_UNREACHABLE',
    node: to,
    message: `${from} cannot connect to ${to} at peer address ${peerOf(look, to)}: ${why}`,
    remedy: `Allow traffic on the peer port between the two hosts, and check that listen-peer-urls on ${to} includes the peer address.`,
  });
  if (wanted.add.includes(node) && !wanted.begun.includes(node)) {
    for (const address of [own, spec.address]) {
      if ((await connect(look, list.leader, address)) !== '') continue;
      const message = `address ${address} of new node ${node} is already in use`;
      found.push({
        code: 'JOINER_SETTINGS',
        node,
        message,
        remedy: `Stop the process that is listening on ${address}, or assign a different address to ${node}.`,
      });
    }
  }
  // Local nodes have no network between them.
  if (!host(spec).lifecycle.usesServiceConfig) return found;
  for (const member of wanted.members.filter((id) => !isLoopback(peerOf(look, id)))) {
    const there = await connect(look, node, peerOf(look, member));
    if (there !== '') found.push(unreached(node, member, there));
    const back = await connect(look, member, own);
    if (back !== '' && !back.includes('refused')) found.push(unreached(member, node, back));
  }
  return found;
}

const Sized = z.looseObject({ dbSize: z.coerce.number() });
/** Two files of the log, which etcd makes at their full size. */
const logBytes = 128_000_000;

/** What is set aside stays on the same disk. */
async function diskObstacles(look: Look, node: NodeId): Promise<Obstacle[]> {
  const { host, cluster, wanted, list, ctx } = look;
  if (wanted.begun.includes(node)) return [];
  const spec = nodeSpec(cluster, node);
  const facts = await host(spec).data.inspect(ctx);
  const free =
    facts?.freeBytes ?? (host(spec).lifecycle.usesServiceConfig && (await freeBeside(host(spec), ctx)));
  const { dbSize } = await post(look, list.leader, '/v3/maintenance/status', {}, Sized);
  if (free === undefined || free >= dbSize + logBytes) return [];
  const message = `${node} has ${free} bytes of free disk space, but the database and WAL require ${dbSize + logBytes} bytes`;
  return [{ code: 'DISK_TOO_SMALL', node, message, remedy: `Free up disk space on the host of ${node}.` }];
}

/** Tools of a node without a data directory run where it will be made. */
const freeBeside = async (host: NodeHost, ctx: EffectContext): Promise<number> =>
  Number((await textOf(host, ['df', '-B1', '--output=avail', '.'], ctx)).split('\n')[1]);
