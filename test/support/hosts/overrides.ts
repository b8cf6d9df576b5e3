import {
  bindHost,
  type HostLookup,
  type NodeHost,
  type NodePorts,
  type PortName,
} from '../../../core/index.js';

type Overrides = (host: NodeHost) => { readonly [P in PortName]?: Partial<NodeHost[P]> };

/** Returns hosts in which the given port methods are replaced. */
export const overrideHost =
  (hostOf: HostLookup, overrides: Overrides): HostLookup =>
  (node) => {
    const host = hostOf(node);
    const ports = Object.entries(overrides(host)).map(([name, port]) => [
      name,
      { ...host[name as PortName], ...port },
    ]);
    return bindHost(node, { ...host, ...Object.fromEntries(ports) });
  };

/** Returns hosts that have only the given port methods. */
export const fakeHost = (ports: Overrides): HostLookup =>
  overrideHost((node) => bindHost(node, {} as NodePorts), ports);
