import { RollgateError, type SecretResolver } from '../../../core/index.js';
import type { DiscoveredCluster, DiscoveredNode } from '../../../core/ports/discovery.js';
import { NodeName } from '../../../core/spec.js';
import type { FoundHost } from '../../hosts/installed/discover.js';
import type { PackageSettings, ServiceSettings } from '../../hosts/installed/settings.js';
import { queryServerInfo, toDiscoveredNode, unusedName } from '../../systems/postgres/discover/cluster.js';
import { canRenameReplicas, renameReplica } from '../../systems/postgres/discover/rename.js';
import { loginHint } from '../../systems/postgres/patroni/discover.js';
import { createSessions } from '../../systems/postgres/server/sessions.js';
import { hostPart } from '../../util/address.js';
import { answerTo, type SetupContext } from '../../systems/setup-context.js';
import type { SetupHosts } from './hosts.js';

/* Resolves the questions about nodes that `rollgate discover` leaves as TODO comments. */

/** Asks for the address of each unreachable node and for node IDs that replication does not use yet. */
export async function completeNodes(
  setup: SetupContext,
  hosts: SetupHosts,
  cluster: DiscoveredCluster,
  secrets: SecretResolver,
): Promise<DiscoveredNode[]> {
  const { options, questions } = setup;
  const sessions = createSessions(secrets);
  const canRename =
    cluster.system === 'postgres' &&
    cluster.settings['manager'] === undefined &&
    (await canRenameReplicas(sessions, cluster));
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
      const address = await answerTo(setup, `${node.id}.address`, `Address of ${node.id} (HOST:PORT)`);
      const server =
        cluster.system === 'postgres'
          ? toDiscoveredNode(address, await queryServerInfo(sessions, cluster.settings, address))
          : undefined;
      node = { ...node, ...server, address, process: { ...node.process, ...server?.process } };
    }
    if (node.unconfirmedId === 'primary')
      node = { ...node, id: await answerTo(setup, `${node.id}.id`, 'Node ID of the primary', node.id) };
    if (isRenamed) await renameReplica(sessions, cluster, node);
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
  hosts: SetupHosts,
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

export async function completeHost(
  setup: SetupContext,
  id: string,
  host: FoundHost['host'],
): Promise<FoundHost['host']> {
  const ask = (key: string, subject: string): Promise<string> =>
    answerTo(setup, `${id}.${key}`, `Node ${id}: ${subject}`);
  const service: ServiceSettings = host.service ?? {
    kind: 'systemd',
    unit: await ask('unit', 'systemd unit of the server'),
  };
  return {
    ...host,
    service,
    package: host.package ?? parseInstaller(await ask('package', `installation method (${installerForms})`)),
    dataDir: host.dataDir ?? (await ask('dataDir', 'data directory')),
    user: host.user ?? (await ask('user', 'owner of the data directory')),
  };
}

const installerForms = 'apt:PACKAGE, dnf:PACKAGE, file:BINARY or directory:LINK';

function parseInstaller(answer: string): PackageSettings {
  const [, kind, value = ''] = /^(\w+):(.+)$/.exec(answer) ?? [];
  if (kind === 'apt' || kind === 'dnf') return { kind, name: value };
  if (kind === 'file') return { kind, path: value };
  if (kind === 'directory') return { kind, link: value };
  throw new RollgateError('USAGE', `invalid installation method "${answer}"`, `Specify ${installerForms}.`);
}
