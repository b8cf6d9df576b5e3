import { join } from 'node:path';
import { type ClusterSpec, type LaunchSpec, type NodeId, nodeSpec } from '../../../core/index.js';

/** Only a `local` host uses the arguments. Other hosts start Vault with their own service configuration. */
export function launch(cluster: ClusterSpec, node: NodeId): LaunchSpec {
  const { kind, directory } = nodeSpec(cluster, node).host;
  return {
    executable: 'bin/vault',
    args: kind === 'local' ? ['server', `-config=${join(String(directory), 'vault.hcl')}`] : [],
    env: {},
    versionArgs: ['version'],
    stopSignal: 'SIGTERM',
  };
}
