import { patched } from '@temporalio/workflow';
import { type Identities, identityKey, type NodeIdentity } from '../../core/identity.js';
import type { ClusterSpec } from '../../core/spec.js';
import { act } from './activities.js';
import type { Run } from './run.js';

/*
 * Prevents a floating address from redirecting a change to the wrong node. Before its first change, a run
 * records, or pins, the identity of each node: its `host`, and its database `server` with the system
 * identifier. Every activity receives the identities in `run.target`, and the host and database adapters
 * verify them.
 *
 * A step that replaces a node's data or host unpins that part first, and pins the new identity when it is
 * done.
 */

export async function pinIdentities(run: Run, cluster: ClusterSpec): Promise<void> {
  if (!patched('identities-are-pinned')) return;
  const input = { ...run.target, cluster, accessibleOnly: run.procedure.skipsInaccessibleHosts === true };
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
