import { RollgateError } from '../../../core/index.js';
import type { DiscoveredCluster, DiscoveredNode } from '../../../core/ports/discovery.js';
import type { FoundHost } from '../../hosts/installed/discover.js';
import type { PackageSettings, ServiceSettings } from '../../hosts/installed/settings.js';
import { answerTo, type SetupContext, askAddress } from '../../systems/setup-context.js';

/* Resolves the questions about nodes that `rollgate discover` leaves as TODO comments. */

export async function completeAddresses(
  setup: SetupContext,
  cluster: DiscoveredCluster,
): Promise<DiscoveredNode[]> {
  const nodes = [];
  for (const node of cluster.nodes) {
    for (const note of node.decide) setup.questions.tell(`Node ${node.id}: ${note}`);
    nodes.push(node.version === undefined ? { ...node, address: await askAddress(setup, node) } : node);
  }
  return nodes;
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
