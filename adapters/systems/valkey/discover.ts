import { resolve } from 'node:path';
import { messageOf, RollgateError } from '../../../core/index.js';
import type { DiscoveredCluster, DiscoveredNode } from '../../../core/ports/discovery.js';
import { waitUntil } from '../../util/poll.js';
import { parseMembers } from './cluster-mode.js';
import { type Endpoint, type Fields, joinAddress, parseInfo, withConnection } from './connection.js';
import { splitAddress } from '../../util/address.js';
import { helloChannel } from './sentinel.js';
import { listedReplicas, productOf, readConfig, versionOf } from './server.js';
import type { ValkeySettings } from './settings.js';
import {
  answerTo,
  type SetupContext,
  type SetupHostAccess,
  type SetupLogin,
  type StorePassword,
} from '../setup-context.js';
import type { DiscoveryRequest, SystemDiscovery } from '../discovery.js';
import {
  certifiedAddress,
  hasNoUsableName,
  type Located,
  locateServer,
  trustServer,
  unreachableNotes,
} from '../locate-server.js';
import { nodeIdsOf, withHostNames } from '../node-ids.js';

const limits = { timeoutMs: 10_000 };
const passwordRef = 'env:REDIS_PASSWORD';

const isValkeyUrl = (url: URL | string): boolean =>
  typeof url !== 'string' && /^(redis|valkey)s?:$/.test(url.protocol);

const isValkeyPasswordError = (error: unknown): boolean =>
  error instanceof RollgateError &&
  (error.code === 'SECRET_UNRESOLVED' || error.message.includes('WRONGPASS'));

/** The login and TLS files with which discovery connects to each server. */
type Access = Omit<Endpoint, 'label' | 'address'> & Pick<DiscoveryRequest, 'prompts'>;

const at = ({ user, password, tls }: Access, address: string): Endpoint => ({
  label: address,
  address,
  user,
  password,
  tls,
});

const readInfo = async (access: Access, address: string): Promise<Fields> =>
  parseInfo(await withConnection(at(access, address), limits, (call) => call('INFO')));

const locateNode = (access: Access, reported: string): Promise<Located<Fields>> =>
  locateServer([reported], access, (address) => readInfo(access, address));

/** Reads the nodes and Sentinels of a deployment from one of its nodes. */
async function discoverValkey(request: DiscoveryRequest): Promise<DiscoveredCluster> {
  const url = new URL(request.url);
  const given = `${url.hostname}:${url.port || '6379'}`;
  const access = await logIn(request, url, given);
  const { user, password, tls } = access;
  const first = await certifiedAddress(given, tls);
  const info = await readInfo(access, first);
  if (info['sentinel_masters'] !== undefined)
    throw new RollgateError(
      'USAGE',
      `${first} is a Sentinel`,
      'Specify the address of the primary or a replica.',
    );
  const system = productOf(info);
  const clusterMode = info['cluster_enabled'] === '1';
  const reported = clusterMode
    ? await findShards(at(access, first))
    : await findReplicationGroup(access, given, info);
  const servers: Located<Fields>[] = [];
  for (const { address } of reported) servers.push(await locateNode(access, address));
  const addresses = servers.map(({ address }) => address);
  const ids = nodeIdsOf(system, addresses);
  const { sentinel, decide } = await findSentinels(access, clusterMode ? first : (addresses[0] ?? first));
  const nodes = servers.map(async (server, i) => ({
    ...reported[i],
    id: ids[i] ?? '',
    ...(await describeServer(access, system, server)),
    decide: [...unreachableNotes(server), ...(i === 0 ? decide : [])],
  }));
  const announced = reported.flatMap(({ address }, i) =>
    address === addresses[i] ? [] : [[ids[i] ?? '', address] as const],
  );
  const settings = {
    ...(password !== undefined && { user, password: passwordRef }),
    ...(tls && { tls }),
    ...(clusterMode && { clusterMode }),
    ...(sentinel && { sentinel }),
    ...(announced.length > 0 && { announced: Object.fromEntries(announced) }),
  };
  return { name: system, system, settings, nodes: await Promise.all(nodes) };
}

async function logIn(request: DiscoveryRequest, url: URL, address: string): Promise<Access> {
  const { secrets, login, prompts } = request;
  const user = login?.user ?? (decodeURIComponent(url.username) || 'default');
  const usesTls = /^(rediss|valkeys):$/.test(url.protocol);
  const tls = usesTls ? await trustAsRedisCli(address, request) : undefined;
  const anonymous = { user, password: undefined, tls, prompts };
  const hasPassword =
    user !== 'default' || (await needsPassword(at(anonymous, await certifiedAddress(address, tls))));
  return hasPassword ? { ...anonymous, password: await secrets.resolve(passwordRef) } : anonymous;
}

/** Redis and `redis-cli` verify only the issuer, so many certificates name no host. */
async function trustAsRedisCli(address: string, { tls, prompts }: DiscoveryRequest): Promise<Access['tls']> {
  const trusted = await trustServer(address, tls, prompts);
  const ignoresName = trusted.ca !== undefined && (await hasNoUsableName(address, trusted));
  return ignoresName ? { ...trusted, verifyHostname: false } : trusted;
}

/** Lists the primary first. */
async function findReplicationGroup(
  access: Access,
  given: string,
  info: Fields,
): Promise<{ address: string }[]> {
  const primary = info['role'] === 'master' ? given : joinAddress(info['master_host'], info['master_port']);
  const { reply, failure = '' } = await locateNode(access, primary);
  if (!reply)
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `${given} replicates from ${primary}, which could not be reached: ${failure}`,
      'Specify the address of the primary, or use "rollgate init", which asks for it.',
    );
  const replicas = listedReplicas(reply).map(({ ip, port }) => joinAddress(ip, port));
  return [primary, ...replicas].map((address) => ({ address }));
}

async function describeServer(
  access: Access,
  system: string,
  { address, reply: info }: Located<Fields>,
): Promise<Pick<DiscoveredNode, 'address' | 'version' | 'process'>> {
  const process = {
    program: `${system}-server`,
    isSelfContained: true,
    toolPrefix: `${system}-`,
    file: '',
  } as const;
  if (!info) return { address, process };
  const { dir } = await withConnection(at(access, address), limits, (call) => readConfig(call, 'dir'));
  return {
    address,
    version: versionOf(info),
    process: { ...process, pid: Number(info['process_id']), dataDir: dir },
  };
}

async function findCluster(
  setup: SetupContext,
  hosts: SetupHostAccess,
  login: SetupLogin,
  url: URL | string,
): Promise<DiscoveredCluster> {
  const discovered = await login.discover(url);
  const cluster = await withHostNames(setup, hosts, discovered);
  const byOldId = discovered.settings['announced'] as ValkeySettings['announced'] | undefined;
  if (!byOldId) return cluster;
  const announced = cluster.nodes.flatMap(({ id }, i) => {
    const address = byOldId[discovered.nodes[i]?.id ?? ''];
    return address === undefined ? [] : [[id, address] as const];
  });
  return { ...cluster, settings: { ...cluster.settings, announced: Object.fromEntries(announced) } };
}

const needsPassword = (endpoint: Endpoint): Promise<boolean> =>
  withConnection(endpoint, limits, (call) => call('PING')).then(
    () => false,
    (error: unknown) => {
      if (messageOf(error).includes('NOAUTH')) return true;
      throw error;
    },
  );

async function findShards(node: Endpoint): Promise<{ address: string; group: string }[]> {
  const members = parseMembers(await withConnection(node, limits, (call) => call('CLUSTER', 'NODES')));
  return [...new Set(members.map(({ shard }) => shard))].flatMap((shard, i) =>
    members
      .filter((m) => m.shard === shard)
      .map((m) => ({ address: joinAddress(...splitAddress(m.address)), group: `shard-${i + 1}` })),
  );
}

/** Every two seconds, each Sentinel publishes its address and the primary's name on the nodes. */
async function findSentinels(
  access: Access,
  primary: string,
): Promise<{ sentinel?: object; decide: string[] }> {
  const names = new Map<string, string>();
  try {
    await withConnection(at(access, primary), limits, async (call, client) => {
      const [, count] = await call<[string, number]>('PUBSUB', 'NUMSUB', helloChannel);
      if (count === 0) return;
      client.on('message', (_: string, hello: string) => {
        const [host, port, , , name = ''] = hello.split(',');
        names.set(joinAddress(host, port), name);
      });
      await client.subscribe(helloChannel);
      await waitUntil(() => names.size >= count, { timeoutMs: 5000, pollMs: 50 });
      client.disconnect();
    });
  } catch (error) {
    return {
      decide: [
        `If Sentinels monitor the nodes, add settings.sentinel. They could not be detected: ${messageOf(error)}`,
      ],
    };
  }
  const [name] = names.values();
  if (name === undefined) return { decide: [] };
  const anonymous = { ...access, user: 'default', password: undefined };
  const sentinels: Located<boolean>[] = [];
  for (const reported of [...names.keys()].sort())
    sentinels.push(
      await locateServer([reported], access, (address) => needsPassword(at(anonymous, address))),
    );
  return {
    sentinel: {
      name,
      addresses: sentinels.map(({ address }) => address),
      ...(sentinels.some(({ reply }) => reply) && { password: 'env:SENTINEL_PASSWORD' }),
    },
    decide: sentinels.flatMap(({ failure }) =>
      failure === undefined ? [] : `correct the Sentinel's address in settings.sentinel: ${failure}`,
    ),
  };
}

async function askSentinelLogin(
  setup: SetupContext,
  cluster: DiscoveredCluster,
  store: StorePassword,
): Promise<object> {
  const sentinel = cluster.settings['sentinel'] as { readonly password?: string } | undefined;
  if (sentinel?.password === undefined) return {};
  const { questions, env } = setup;
  const user = await answerTo(setup, 'sentinel.user', 'ACL user on the Sentinels', 'default');
  const password =
    env['SENTINEL_PASSWORD'] ??
    (await questions.secret(`Password of Sentinel user ${user}`, 'SENTINEL_PASSWORD in the environment'));
  return {
    sentinel: {
      ...sentinel,
      user,
      password: `file:${resolve(store(cluster, `sentinel-${user}`, password))}`,
    },
  };
}

export const valkeyDiscovery: SystemDiscovery = {
  images: ['redis', 'valkey'],
  byAddress: {
    forms: ['a Redis URL (redis://host:6379)'],
    passwordVariable: 'REDIS_PASSWORD',
    recognizes: ({ url }) => isValkeyUrl(url),
    discover: discoverValkey,
    init: {
      defaultUser: () => 'default',
      isLoginRejected: isValkeyPasswordError,
      findCluster,
      askLogins: askSentinelLogin,
    },
  },
};
