import { RollgateError } from '../../errors.js';
import type { NodeSpec } from '../../spec.js';
import type { NodeData } from './data.js';
import type { NodeExec } from './exec.js';
import type { NodeFiles } from './files.js';
import type { NodeLifecycle } from './lifecycle.js';
import type { NodeLock } from './lock.js';
import type { NodeMajors } from './majors.js';
import type { NodeNetwork } from './network.js';
import type { NodeCopies, NodeScratch } from './scratch.js';
import type { NodeSoftware } from './software.js';
import type { NodeWatchdog } from './watchdog.js';
import type { NodeTasks } from './tasks.js';
import type { NodeTemplate } from './template.js';

/**
 * The interfaces (ports) that a host kind implements for one node. A system lists the optional ports that it
 * needs in `DataSystem.requiredPorts`, and planning fails if a host lacks one.
 *
 * Every method that makes a change must check the current state, act only if necessary, and verify the
 * result. If a newer operation has started on the node, the method must throw `EFFECT_OVERTAKEN` without
 * making changes (see `NodeLock.claim`).
 */
export interface NodePorts {
  /** Observes, starts and stops the server process. */
  readonly lifecycle: NodeLifecycle;
  /** Verifies and installs versions. */
  readonly software: NodeSoftware;
  /** Excludes other runs and superseded workers. */
  readonly lock: NodeLock;
  /** Reads and writes files in the data directory. */
  readonly files?: NodeFiles;
  /** Creates, measures and renames the data directory. */
  readonly data?: NodeData;
  /** Runs commands on the host. */
  readonly exec?: NodeExec;
  /** Arms timers that act if all workers fail. */
  readonly watchdog?: NodeWatchdog;
  /** Enables TCP `quickack` temporarily. */
  readonly network?: NodeNetwork;
  /** Provides temporary nodes on the worker's host. */
  readonly scratch?: NodeScratch;
  /** Copies and moves data directories on one host. */
  readonly copies?: NodeCopies;
  /** Installs a second major version and switches the service to it. */
  readonly majors?: NodeMajors;
  /** Runs the package updates, commands and reboots of maintenance tasks. */
  readonly tasks?: NodeTasks;
  /** Selects the version of a node that an orchestrator recreates from a template. */
  readonly template?: NodeTemplate;
}

export type PortName = keyof NodePorts;

/** A node with the ports of its host. Calling a method of a port that the host lacks throws `SPEC_INVALID`. */
export interface NodeHost extends Required<NodePorts> {
  readonly node: NodeSpec;
  has(port: PortName): boolean;
}

export type HostLookup = (node: NodeSpec) => NodeHost;

const portNames = [
  'lifecycle',
  'software',
  'lock',
  'files',
  'data',
  'exec',
  'watchdog',
  'network',
  'scratch',
  'copies',
  'majors',
  'tasks',
  'template',
] as const;

const placeholders = new WeakSet<object>();

/** Fills in the missing ports with placeholders, so that code need not test for a port that it has declared. */
export function bindHost(node: NodeSpec, ports: NodePorts): NodeHost {
  const placeholder = (name: PortName): object => {
    const port = new Proxy({}, { get: () => () => requirePorts(host, [name]) });
    placeholders.add(port);
    return port;
  };
  const all = Object.fromEntries(portNames.map((name) => [name, ports[name] ?? placeholder(name)]));
  const host = { ...all, node, has: (name: PortName): boolean => !placeholders.has(host[name]) } as NodeHost;
  return host;
}

/** @throws `SPEC_INVALID` if the host lacks one of the ports. */
export function requirePorts({ node, has }: NodeHost, required: readonly PortName[]): void {
  const missing = [...new Set(required)].filter((name) => !has(name));
  if (missing.length === 0) return;
  throw new RollgateError(
    'SPEC_INVALID',
    `host kind "${node.host.kind}" of node ${node.id} does not implement the following interfaces, which this operation needs: ${missing.join(', ')}`,
    'Use a different host.kind, or implement the interfaces in the plugin that provides the host kind (see docs/plugins.md).',
  );
}
