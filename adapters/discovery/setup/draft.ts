import { resolve } from 'node:path';
import type { ArtifactSpec } from '../../../core/index.js';
import { Name } from '../../../core/spec.js';
import { mergeArtifacts } from '../inspect-host.js';
import { type SetupContext, type StorePassword, hostNamesOf } from '../../systems/setup-context.js';
import { DatabaseLogin } from './database-login.js';
import type { SetupHosts } from './hosts.js';
import { completeHost, completeAddresses } from './node-questions.js';
import { chooseRelease } from './release.js';
import { chooseRouting } from './routing.js';
import { trustServer } from '../../systems/locate-server.js';
import { createDiscoveryPrompts } from '../prompts.js';
import { discoveryFor } from '../systems.js';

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

export async function draftCluster(
  given: SetupContext,
  hosts: SetupHosts,
  url: URL | string,
  store: StorePassword,
): Promise<Draft> {
  const setup = await withTrustedServer(given, url);
  const { options, questions } = setup;
  const system = await discoveryFor({ url, tls: setup.tls });
  const { init } = system;
  const login = new DatabaseLogin(setup, system);
  const discovered = await (init.findCluster?.(setup, hosts, login, url) ?? login.discover(url));
  await hosts.trust(hostNamesOf(discovered));
  const name = options.name ?? (await askName(setup, discovered.name));
  const completed = await init.completeNodes?.(setup, hosts, discovered, login.secrets);
  const cluster = { ...discovered, nodes: completed ?? (await completeAddresses(setup, discovered)) };
  await hosts.trust(hostNamesOf(cluster));
  const artifacts: Record<string, ArtifactSpec> = {};
  const nodes = [];
  let release;
  for (const node of cluster.nodes) {
    const { id, group, address, version } = node;
    questions.tell(`Inspecting ${id} (${address}, version ${version ?? 'unknown'})`);
    const found = await hosts.inspect(node, 'latest');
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
    ...(await init.askLogins?.(setup, cluster, store, login.secrets)),
    ...(await system.detectSettings?.(
      {
        ctx: setup.ctx,
        connect: (host) => hosts.trust([host]).then(() => hosts.connect(host)),
        tell: (text) => questions.tell(text),
      },
      cluster,
      nodes.map(({ host }) => host.user),
    )),
  };
  const routing = (
    init.detectsProxies ? await chooseRouting(setup, hosts, cluster) : withoutProxies(setup)
  ).map((router) =>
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
    major: init.needsMajorUpgrade?.(cluster, options.to) ? options.to : undefined,
    password,
  };
}

function withoutProxies({ options, questions }: SetupContext): [] {
  if ((options.proxyHosts ?? 'none') !== 'none')
    questions.tell(
      'Ignoring --proxy-hosts, which applies only to PostgreSQL. To use a proxy, add it under routing in the cluster file.',
    );
  return [];
}

/** Patroni, Vault and etcd all have HTTPS addresses, and discovery tells them apart once the certificate is trusted. */
async function withTrustedServer(setup: SetupContext, url: URL | string): Promise<SetupContext> {
  const hasCa = setup.tls.ca !== undefined || Boolean(setup.env['VAULT_CACERT']);
  if (hasCa || typeof url === 'string' || url.protocol !== 'https:') return setup;
  // Recognizing a system sends no credentials.
  const unverified = { ...setup.tls, rejectUnauthorized: false };
  if ((await discoveryFor({ url, tls: unverified })).skipsVerification?.()) return setup;
  const address = `${url.hostname}:${url.port || '443'}`;
  return { ...setup, tls: await trustServer(address, setup.tls, createDiscoveryPrompts(setup)) };
}

async function askName({ questions }: SetupContext, detected: string): Promise<string> {
  for (;;) {
    const { data, error } = Name.safeParse(await questions.text('Cluster name', '--name NAME', detected));
    if (!error) return data;
    questions.tell(`Enter ${error.issues[0]?.message ?? 'another name'}.`);
  }
}
