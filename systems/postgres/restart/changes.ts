import { type ClusterSpec, listed, type NodeId } from '../../../core/index.js';
import { readSettings, type Setting } from '../server/effective-settings.js';
import type { Sessions } from '../server/sessions.js';
import { queryAllNodes } from '../upgrade/preflight/query-nodes.js';
import type { RestartNode } from '../server/limits.js';

function describeChange({ limits }: RestartNode, name: string, setting: Setting | undefined): string {
  const limit = limits.find((l) => l.name === name);
  if (limit) return `${name} changes from ${limit.now} to ${limit.next}`;
  // Free text may contain credentials.
  if (!setting || (!setting.shown && !name.endsWith('_libraries'))) return `${name} changes`;
  const next = setting.configured === null ? 'its default' : `'${setting.configured}'`;
  return `${name} changes from '${setting.value}' to ${next}`;
}

/** Returns one plan note for each distinct pending change, with its values and nodes. */
export async function changeNotes(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly RestartNode[],
): Promise<string[]> {
  if (nodes.every(({ pending }) => pending.length === 0)) return [];
  const current = new Map((await queryAllNodes(sessions, cluster, readSettings)).results);
  const changes = new Map<string, NodeId[]>();
  for (const node of nodes) {
    for (const name of node.pending) {
      const change = describeChange(node, name, current.get(node.id)?.settings[name]);
      changes.set(change, [...(changes.get(change) ?? []), node.id]);
    }
  }
  return [...changes].map(([change, ids]) => `${change} on ${listed(ids)}`);
}
