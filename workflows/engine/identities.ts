import { patched } from '@temporalio/workflow';
import { type Identities, identityKey, type NodeIdentity } from '../../core/identity.js';
import type { ClusterSpec } from '../../core/spec.js';
import { act } from './activities.js';
import type { Run } from './run.js';

/*
 * A run pins the identity of each node before its first change, and passes the identities to every activity. Hosts and systems
 * verify them. A step that replaces a node's data or host unpins that part first, and pins the new identity when it is done.
 */

/** Records the host and server identities that are not yet pinned. */
export async function pinIdentities(run: Run, cluster: ClusterSpec): Promise<void> {
  if (!patched('identities-are-pinned')) return;
  // A major upgrade does not need access to every host.
  const input = { ...run.target, cluster, accessibleOnly: run.state.kind === 'StorageMigration' };
  store(run, await act('identifyNodes', `Record the identity of each node in ${cluster.name}`, input));
}

export function unpinIdentities(run: Run, { nodes }: ClusterSpec, part: keyof NodeIdentity): void {
  for (const key of nodes.map(identityKey)) {
    const { identities } = run.state;
    if (identities?.[key]) store(run, { ...identities, [key]: { ...identities[key], [part]: undefined } });
  }
}

function store(run: Run, identities: Identities): void {
  run.state.identities = identities;
  run.target = { ...run.target, identities };
}
