import { resolve } from 'node:path';
import { type ArtifactSpec, RollgateError } from '../../../core/index.js';
import { Name } from '../../../core/spec.js';
import type { DiscoveredCluster, DiscoveredNode } from '../../../core/ports/discovery.js';
import { discoverHost, type FoundHost } from '../../hosts/installed/discover.js';
import { findPermanentAddress } from '../../hosts/installed/floating.js';
import { isPatroni } from '../../systems/postgres/patroni/discover.js';
import { isValkeyUrl } from '../../systems/valkey/discover.js';
import { hostPart } from '../../util/address.js';
import { mergeArtifacts } from '../inspect-host.js';
import { answerTo, type SetupContext } from '../../systems/setup-context.js';
import { DatabaseLogin } from './database-login.js';
import type { SetupHosts } from './hosts.js';
import { completeHost, completeNodes } from './node-questions.js';
import { chooseRelease } from './release.js';
import { chooseRouting } from './routing.js';
import { detectBackup } from '../../systems/postgres/discover/backup.js';

/** A cluster configuration without open questions. */
interface Draft {
  readonly name: string;
  readonly spec: Readonly<Record<string, unknown>>;
  /** The target version, or `latest`. */
  readonly to: string;
  /** The new major version, if the target requires an in-place upgrade. */
  readonly major: string | undefined;
  readonly password: string | undefined;
}

/** Returns the path at which the caller will store a password. */
type StorePassword = (cluster: DiscoveredCluster, account: string, password: string) => string;

export async function draftCluster(
  setup: SetupContext,
  hosts: SetupHosts,
  url: URL | string,
  store: StorePassword,
): Promise<Draft> {
  const { options, questions } = setup;
  const login = new DatabaseLogin(setup);
  const discovered = await findCluster(setup, hosts, login, url);
  await hosts.trust(hostsOf(discovered));
  const name = options.name ?? (await askName(setup, discovered.name));
  const cluster = { ...discovered, nodes: await completeNodes(setup, hosts, discovered, login.secrets) };
  await hosts.trust(hostsOf(cluster));
  const artifacts: Record<string, ArtifactSpec> = {};
  const nodes = [];
  let release;
  for (const node of cluster.nodes) {
    const { id, group, address, version } = node;
    questions.tell(`Inspecting ${id} (${address}, version ${version ?? 'unknown'})`);
    const found = await inspect(setup, hosts, node, 'latest');
    for (const note of [...found.decide, ...mergeArtifacts(artifacts, found.artifacts)])
      questions.tell(`Node ${id}: ${note}`);
    const host = await completeHost(setup, id, found.host);
    release ??= await chooseRelease(setup, { ...found, host }, version);
    const { from } = release;
    nodes.push({
      id,
      ...(group !== undefined && { group }),
      address,
      host: from === undefined ? host : { ...host, package: { ...host.package, from } },
    });
  }
  const password = cluster.settings['password'] === undefined ? undefined : login.password;
  const settings = {
    ...cluster.settings,
    ...(password !== undefined && {
      password: `file:${resolve(options.passwordFile ?? store(cluster, String(cluster.settings['user']), password))}`,
    }),
    ...(await askPatroniLogin(setup, cluster, store)),
    ...(await askSentinelLogin(setup, cluster, store)),
    ...(await detectBackup(
      {
        ctx: setup.ctx,
        connect: (host) => hosts.trust([host]).then(() => hosts.connect(host)),
        tell: (text) => questions.tell(text),
      },
      cluster,
      nodes.map(({ host }) => host.user),
    )),
  };
  const routing = (await chooseRouting(setup, hosts, cluster)).map((router) =>
    router.kind === 'pgbouncer' ? { ...router, login: { user: cluster.settings['user'] } } : router,
  );
  return {
    name,
    spec: {
      system: cluster.system,
      settings,
      nodes,
      artifacts: { ...artifacts, ...release?.artifacts },
      ...(routing.length > 0 && { routing }),
    },
    to: release?.to ?? options.to,
    major: isNewerMajor(cluster, options.to) ? options.to : undefined,
    password,
  };
}

const isNewerMajor = ({ system, nodes }: DiscoveredCluster, to: string): boolean =>
  system === 'postgres' &&
  /^\d+$/.test(to) &&
  nodes.some(({ version = to }) => Number.parseInt(version, 10) < Number(to));

async function askName({ questions }: SetupContext, detected: string): Promise<string> {
  for (;;) {
    const { data, error } = Name.safeParse(await questions.text('Cluster name', '--name NAME', detected));
    if (!error) return data;
    questions.tell(`Enter ${error.issues[0]?.message ?? 'another name'}.`);
  }
}

const hostsOf = ({ nodes }: DiscoveredCluster): string[] => nodes.map(({ address }) => hostPart(address));

async function inspect(
  { ctx }: SetupContext,
  hosts: SetupHosts,
  node: DiscoveredNode,
  to?: string,
): Promise<FoundHost> {
  const { machine, scripts } = await hosts.connect(hostPart(node.address));
  return discoverHost(machine, { ...node, to }, ctx, () => scripts);
}

/** A PostgreSQL address leads to the Patroni REST API if Patroni manages the server. */
async function findCluster(
  setup: SetupContext,
  hosts: SetupHosts,
  login: DatabaseLogin,
  url: URL | string,
): Promise<DiscoveredCluster> {
  const { tls, ctx } = setup;
  const answersAsPatroni = async (address: string): Promise<boolean> =>
    URL.canParse(address) && isPatroni(new URL(address), tls, login.secrets);
  if (isValkeyUrl(url)) return login.discover(url, false);
  if (typeof url !== 'string') return login.discover(url, !(await answersAsPatroni(url.href)));
  // Recognizing a virtual IP requires SSH, so discovery is repeated once the host keys are known.
  await hosts.trust(hostsOf(await login.discover(url, false)));
  const cluster = await login.discover(url, false, (address, via) =>
    findPermanentAddress(hosts.connectionTo(hostPart(via)), address, ctx),
  );
  const [primary] = cluster.nodes;
  if (!primary) return cluster;
  await hosts.trust([hostPart(primary.address)]);
  if (!(await inspect(setup, hosts, primary)).isUnderPatroni) return cluster;
  // Another cluster on the same host could own the default port, so the operator confirms it.
  const api = await answerTo(
    setup,
    'patroni.url',
    'Patroni manages this cluster. URL of its REST API',
    `http://${hostPart(primary.address)}:8008`,
  );
  if (await answersAsPatroni(api)) {
    const managed = await login.discover(new URL(api), false);
    if (managed.nodes.some(({ process }) => process.pid === primary.process.pid))
      return {
        ...managed,
        settings: { ...managed.settings, ...cluster.settings, primaryAddress: undefined },
      };
  }
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `${api} does not respond as the Patroni REST API of ${primary.address}`,
    'Pass the URL with --answer patroni.url=URL. For HTTPS, also pass --ca, --cert and --key as required.',
  );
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

async function askPatroniLogin(
  { options, questions, env }: SetupContext,
  cluster: DiscoveredCluster,
  store: StorePassword,
): Promise<object> {
  const patroni = cluster.settings['patroni'] as { readonly login?: { readonly user: string } } | undefined;
  if (!patroni?.login) return {};
  const user =
    options.patroniUser ??
    (await questions.text('User of the Patroni REST API', '--patroni-user NAME', patroni.login.user));
  const file =
    options.patroniPasswordFile ??
    store(
      cluster,
      'patroni-api',
      env['PATRONI_RESTAPI_PASSWORD'] ??
        (await questions.secret(`Password of Patroni user ${user}`, '--patroni-password-file FILE')),
    );
  return { patroni: { ...patroni, login: { user, password: `file:${resolve(file)}` } } };
}
