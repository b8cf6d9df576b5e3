import type { HostLookup } from '../core/index.js';
import { type AddedKinds, adaptersByKind } from './by-kind.js';
import { createLocalHost } from '../hosts/local/host.js';
import { createInstalledHost } from '../hosts/installed/host.js';
import { hostSettings } from './settings.js';

interface HostDependencies {
  /** Directory of the worker for copies of data that lies on other machines. */
  readonly scratch?: string;
}

/** Every kind of host. A new one is one line here and one in settings.ts. */
const hosts = (deps: HostDependencies): Readonly<Record<keyof typeof hostSettings, () => HostLookup>> => ({
  local: createLocalHost,
  installed: () => createInstalledHost(deps),
});

/** @returns the host of a node; it throws SPEC_INVALID for an unknown kind or settings that are not valid for it */
export function createHosts(deps: HostDependencies = {}, added: AddedKinds<HostLookup> = {}): HostLookup {
  const hostOf = adaptersByKind(hostSettings, hosts(deps), added);
  return (node) => hostOf(node.host, `the host settings of node ${node.id}`)(node);
}
