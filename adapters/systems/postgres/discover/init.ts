import { resolve } from 'node:path';
import { RollgateError, type SecretResolver } from '../../../../core/index.js';
import {
  type SetupContext,
  type SetupHostAccess,
  type SetupLogin,
  hostNamesOf,
  answerTo,
  type StorePassword,
  askAddress,
} from '../../setup-context.js';
import type { DiscoveredCluster, DiscoveredNode } from '../../../../core/ports/discovery.js';
import { isPatroni, loginHint } from '../patroni/discover.js';
import { hostPart } from '../../../util/address.js';
import { createSessions } from '../server/sessions.js';
import { canRenameReplicas, renameReplica } from './rename.js';
import { toDiscoveredNode, queryServerInfo } from './server-info.js';
import { unusedName } from './names.js';
import { NodeName } from '../../../../core/spec-values.js';
import type { SystemSetup } from '../../discovery.js';
import { isPasswordError } from './login.js';

/** A PostgreSQL address leads to the Patroni REST API if Patroni manages the server. */
async function findCluster(
  setup: SetupContext,
  hosts: SetupHostAccess,
  login: SetupLogin,
  url: URL | string,
): Promise<DiscoveredCluster> {
  const answersAsPatroni = async (address: string): Promise<boolean> =>
    URL.canParse(address) && isPatroni(new URL(address), setup.tls, login.secrets);
  if (typeof url !== 'string') return login.discover(url);
  // Recognizing a virtual IP requires SSH, so discovery is repeated once the host keys are known.
  await hosts.trust(hostNamesOf(await login.discover(url)));
  const cluster = await login.discover(url, hosts.findFixedAddress);
  const [primary] = cluster.nodes;
  if (!primary) return cluster;
  await hosts.trust([hostPart(primary.address)]);
  if (!(await hosts.inspect(primary)).isUnderPatroni) return cluster;
  // Another cluster on the same host could own the default port, so the operator confirms it.
  const api = await answerTo(
    setup,
    'patroni.url',
    'Patroni manages this cluster. URL of its REST API',
    `http://${hostPart(primary.address)}:8008`,
  );
  if (await answersAsPatroni(api)) {
    const managed = await login.discover(new URL(api));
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

/** Asks for the address of each unreachable node and for node IDs that replication does not use yet. */
export async function completeNodes(
  setup: SetupContext,
  hosts: SetupHostAccess,
  cluster: DiscoveredCluster,
  secrets: SecretResolver,
): Promise<DiscoveredNode[]> {
  const { options, questions } = setup;
  const sessions = createSessions(secrets);
  const canRename = cluster.settings['manager'] === undefined && (await canRenameReplicas(sessions, cluster));
  const proposed = canRename ? await namedAfterHosts(setup, hosts, cluster.nodes) : cluster.nodes;
  const unnamed = proposed.filter((node) => node.unconfirmedId === 'replica').map(({ id }) => id);
  const shouldRename =
    unnamed.length > 0 &&
    canRename &&
    (options.renameReplicas ??
      (await questions.confirm(
        `rollgate identifies each replica by a unique application_name. Set it in primary_conninfo of ${unnamed.join(', ')}? Each replica reconnects to the primary once.`,
        '--rename-replicas',
      )));
  const nodes = [];
  for (let node of unnamed.length === 0 || shouldRename ? proposed : cluster.nodes) {
    const isRenamed = shouldRename && node.unconfirmedId === 'replica';
    if (!isRenamed || node.version === undefined)
      for (const note of node.decide) if (note !== loginHint) questions.tell(`Node ${node.id}: ${note}`);
    if (node.mayHaveMissingReplicas === true) await confirmNodeList(setup, node);
    if (node.version === undefined) {
      const address = await askAddress(setup, node);
      const server = toDiscoveredNode(address, await queryServerInfo(sessions, cluster.settings, address));
      node = { ...node, ...server, address, process: { ...node.process, ...server.process } };
    }
    if (node.unconfirmedId === 'primary')
      node = { ...node, id: await answerTo(setup, `${node.id}.id`, 'Node ID of the primary', node.id) };
    if (isRenamed) {
      await renameReplica(sessions, cluster, node);
      questions.tell(
        `Changed application_name to ${node.id} in primary_conninfo of ${node.address}, with ALTER SYSTEM`,
      );
    }
    nodes.push(node);
  }
  return nodes;
}

/** An inactive slot can also belong to a backup tool, so an unattended setup leaves the decision to the plan. */
async function confirmNodeList({ options, questions }: SetupContext, { id }: DiscoveredNode): Promise<void> {
  if (options.yes === true || !questions.isInteractive) return;
  if (await questions.confirm('Continue with only the connected replicas?', '--yes')) return;
  throw new RollgateError(
    'USAGE',
    `the setup was canceled because a replica of ${id} may be disconnected`,
    'Reconnect the replica, then run "rollgate init" again.',
  );
}

/** Replaces the IDs that were derived from an address, such as `pg-10-0-0-2`, with host names. */
async function namedAfterHosts(
  { ctx }: SetupContext,
  hosts: SetupHostAccess,
  nodes: readonly DiscoveredNode[],
): Promise<DiscoveredNode[]> {
  const named = [...nodes];
  for (const [i, node] of nodes.entries()) {
    const isDerived = i === 0 ? node.id === unusedName(node.address, []) : node.unconfirmedId !== undefined;
    if (!isDerived || node.version === undefined) continue;
    const { scripts } = await hosts.connect(hostPart(node.address));
    const [id = ''] = (await scripts.asLogin()('uname -n', [], ctx)).stdout
      .toString()
      .toLowerCase()
      .split(/[.\n]/);
    if (NodeName.safeParse(id).success && named.every((other) => other.id !== id)) named[i] = { ...node, id };
  }
  return named;
}

const isNewerMajor = ({ nodes }: DiscoveredCluster, to: string): boolean =>
  /^\d+$/.test(to) && nodes.some(({ version = to }) => Number.parseInt(version, 10) < Number(to));

export const postgresSetup: SystemSetup = {
  defaultUser: (env) => env['PGUSER'] || 'postgres',
  isLoginRejected: isPasswordError,
  findCluster,
  completeNodes,
  askLogins: askPatroniLogin,
  needsMajorUpgrade: isNewerMajor,
  detectsProxies: true,
};
