import { resolve } from 'node:path';
import { messageOf, RollgateError, type SecretResolver } from '../../../core/index.js';
import type { DiscoveredCluster, DiscoveredNode, DiscoveryLogin } from '../../../core/ports/discovery.js';
import { waitUntil } from '../../util/poll.js';
import { parseMembers } from './cluster-mode.js';
import { type Endpoint, joinAddress, parseInfo, withConnection } from './connection.js';
import { splitAddress } from '../../util/address.js';
import { helloChannel } from './sentinel.js';
import { listedReplicas, productOf, readConfig, versionOf } from './server.js';
import type { ValkeySettings } from './settings.js';
import type { SetupContext, StorePassword } from '../setup-context.js';
import type { SystemDiscovery } from '../discovery.js';

const limits = { timeoutMs: 10_000 };
const passwordRef = 'env:REDIS_PASSWORD';

const isValkeyUrl = (url: URL | string): boolean =>
  typeof url !== 'string' && /^(redis|valkey)s?:$/.test(url.protocol);

const isValkeyPasswordError = (error: unknown): boolean =>
  error instanceof RollgateError &&
  (error.code === 'SECRET_UNRESOLVED' || error.message.includes('WRONGPASS'));

/** Reads the nodes and Sentinels of a deployment from one of its nodes. */
async function discoverValkey(
  url: URL,
  files: ValkeySettings['tls'],
  secrets: SecretResolver,
  login: DiscoveryLogin = {},
): Promise<DiscoveredCluster> {
  const user = login.user ?? (decodeURIComponent(url.username) || 'default');
  const tls = /^(rediss|valkeys):$/.test(url.protocol) ? files : undefined;
  const first = `${url.hostname}:${url.port || '6379'}`;
  const at = (address: string): Endpoint => ({ label: address, address, user, password, tls });
  const hasPassword =
    user !== 'default' ||
    (await needsPassword({ label: first, address: first, user, password: undefined, tls }));
  const password = hasPassword ? await secrets.resolve(passwordRef) : undefined;
  const readInfo = async (address: string) =>
    parseInfo(await withConnection(at(address), limits, (call) => call('INFO')));

  const info = await readInfo(first);
  if (info['sentinel_masters'] !== undefined)
    throw new RollgateError(
      'USAGE',
      `${first} is a Sentinel`,
      'Specify the address of the primary or a replica.',
    );
  const system = productOf(info);
  const clusterMode = info['cluster_enabled'] === '1';
  const primary = info['role'] === 'master' ? first : joinAddress(info['master_host'], info['master_port']);
  const members = clusterMode
    ? await findShards(at(first))
    : [primary, ...listedReplicas(await readInfo(primary)).map(({ ip, port }) => joinAddress(ip, port))].map(
        (address) => ({ address }),
      );
  const { sentinel, decide } = await findSentinels(at(primary));
  const nodes = members.map(async (member, i): Promise<DiscoveredNode> => {
    const own = await readInfo(member.address);
    const { dir } = await withConnection(at(member.address), limits, (call) => readConfig(call, 'dir'));
    const process = { program: `${system}-server`, pid: Number(own['process_id']), dataDir: dir, file: '' };
    return {
      id: `${system}-${i + 1}`,
      ...member,
      version: versionOf(own),
      process,
      decide: i === 0 ? decide : [],
    };
  });
  const settings = {
    ...(hasPassword && { user, password: passwordRef }),
    ...(tls && { tls }),
    ...(clusterMode && { clusterMode }),
    ...(sentinel && { sentinel }),
  };
  return { name: system, system, settings, nodes: await Promise.all(nodes) };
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
async function findSentinels(primary: Endpoint): Promise<{ sentinel?: object; decide: string[] }> {
  const names = new Map<string, string>();
  try {
    await withConnection(primary, limits, async (call, client) => {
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
  const addresses = [...names.keys()].sort();
  // The plan reports a Sentinel that is unreachable.
  const replies = await Promise.allSettled(
    addresses.map((address) =>
      needsPassword({ ...primary, label: address, address, user: 'default', password: undefined }),
    ),
  );
  const hasPassword = replies.some((reply) => reply.status === 'fulfilled' && reply.value);
  return {
    sentinel: { name, addresses, ...(hasPassword && { password: 'env:SENTINEL_PASSWORD' }) },
    decide: [],
  };
}

async function askSentinelLogin(
  { options, questions, env }: SetupContext,
  cluster: DiscoveredCluster,
  store: StorePassword,
): Promise<object> {
  const sentinel = cluster.settings['sentinel'] as { readonly password?: string } | undefined;
  if (sentinel?.password === undefined) return {};
  const user = options.answer?.['sentinel.user'] ?? 'default';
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
    discover: ({ url, tls, secrets, login }) => discoverValkey(new URL(url), tls, secrets, login),
    init: {
      defaultUser: () => 'default',
      isLoginRejected: isValkeyPasswordError,
      askLogins: askSentinelLogin,
    },
  },
};
