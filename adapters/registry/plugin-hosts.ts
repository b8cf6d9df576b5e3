import {
  bindHost,
  type HostLookup,
  type NodeHost,
  type NodePorts,
  type NodeSpec,
  type PortName,
  RollgateError,
} from '../../core/index.js';

/*
 * The host kinds of plugins may be untyped JavaScript. Without this validation, a missing `start` would be
 * noticed only after a node was stopped.
 */

const requiredPorts: readonly PortName[] = ['lifecycle', 'software', 'lock'];

const requiredMethods: { readonly [P in PortName]: readonly (keyof NodeHost[P])[] } = {
  lifecycle: ['status', 'start', 'stop'],
  software: ['installedVersion', 'verify', 'install'],
  lock: ['claim', 'holder', 'acquire', 'release'],
  files: ['read', 'readHead', 'write', 'remove'],
  data: ['inspect', 'create', 'moveAside', 'readMode', 'writeMode'],
  exec: ['run'],
  watchdog: ['arm', 'cancel'],
  network: ['enableQuickack'],
  scratch: ['node', 'fetchBinaries'],
  majors: ['upgraded', 'home', 'check', 'install', 'select', 'enable', 'reload'],
  tasks: ['preflight', 'startJob', 'jobState'],
  template: ['inspect', 'select', 'whyOutdated', 'whyDrifted', 'whyIrreplaceable'],
  copies: ['copyTo', 'moveTo', 'removeScratch'],
};

export const invalidHostKind = (kind: string, problem: string): RollgateError =>
  new RollgateError(
    'PLUGIN_REFUSED',
    `the plugin for host kind "${kind}" ${problem}`,
    'Correct the plugin as described in docs/plugins.md, then restart the workers.',
  );

/** Returns a lookup that throws `PLUGIN_REFUSED` if a required port, or a method of any provided port, is missing. */
export function checkedHostKind(kind: string, portsOf: (node: NodeSpec) => NodePorts): HostLookup {
  if (typeof portsOf !== 'function') throw invalidHostKind(kind, 'must return a function from "create"');
  return (node) => {
    const ports = portsOf(node);
    const missing = (Object.keys(requiredMethods) as PortName[]).flatMap((name) => {
      const port = ports[name];
      if (!port) return requiredPorts.includes(name) ? [name] : [];
      const absent = requiredMethods[name].filter(
        (method) => typeof Reflect.get(port, method) !== 'function',
      );
      return absent.map((method) => `${name}.${method}`);
    });
    if (missing.length > 0) throw invalidHostKind(kind, `does not implement: ${missing.join(', ')}`);
    return bindHost(node, ports);
  };
}
