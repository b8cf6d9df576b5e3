import {
  type ClusterSpec,
  type LaunchSpec,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../core/index.js';
import { settingsOf } from './adapter.js';

/** There are no arguments, because a service manager starts the node. A `local` host has no service manager. */
export function launch(cluster: ClusterSpec, node: NodeId): LaunchSpec {
  const { process, stopSignal } = settingsOf(cluster);
  if (nodeSpec(cluster, node).host.kind === 'local') {
    throw new RollgateError(
      'SPEC_INVALID',
      `cannot start ${process} on ${node}: system ${cluster.system} does not support hosts of kind "local"`,
      'Set host.kind to "installed", and set host.service to the service that starts the node.',
    );
  }
  return { executable: process, args: [], env: {}, stopSignal };
}

export const serviceUnknown = (node: NodeId, reason: string): RollgateError =>
  new RollgateError(
    'HOST_UNKNOWN',
    `${node}: ${reason}`,
    "Check the service on the node's host, then retry.",
  );
