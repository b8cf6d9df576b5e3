import type { HostLookup } from '../../core/index.js';
import { type PluginKinds, adaptersByKind } from './by-kind.js';
import { createLocalHost } from '../hosts/local/host.js';
import { createInstalledHost } from '../hosts/installed/host.js';
import { createKubernetesHost } from '../hosts/kubernetes/host.js';
import { hostSettings } from './settings.js';

interface HostDependencies {
  /** A directory on the worker host for temporary copies of data from remote hosts. */
  readonly scratch?: string;
}

/** To add a kind, register it here and its schema in settings.ts. */
const builtInHosts = (
  deps: HostDependencies,
): Readonly<Record<keyof typeof hostSettings, () => HostLookup>> => ({
  local: createLocalHost,
  installed: () => createInstalledHost(deps),
  kubernetes: createKubernetesHost,
});

/** The lookup throws SPEC_INVALID for an unknown kind or invalid settings. */
export function createHosts(
  deps: HostDependencies = {},
  pluginKinds: PluginKinds<HostLookup> = {},
): HostLookup {
  const hostOf = adaptersByKind(hostSettings, builtInHosts(deps), pluginKinds);
  return (node) => hostOf(node.host, `the host settings of node ${node.id}`)(node);
}
