import { inspectSafety } from '../../../activities/safety/inspect.js';
import type { ClusterSpec } from '../../../core/index.js';
import { sampleContext as ctx } from '../../../lab/postgres/sample-cluster.js';
import { createAdapters } from '../../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

const secrets = createSecretResolver();
const adapters = createAdapters({ secrets });

export const systemOf = (cluster: ClusterSpec) => adapters.system(cluster.system);

/** Returns what the safety rules contribute to the plan of a run that switches over. */
export async function inspectRules(cluster: ClusterSpec) {
  const view = await systemOf(cluster).observe(cluster, ctx);
  const result = await inspectSafety({ secrets, system: systemOf }, cluster, view, ctx);
  const obstacles = [...result.blockers, ...result.switchoverBlockers];
  return { ...result, obstacles, risks: obstacles.map(({ acceptAs, message }) => acceptAs ?? message) };
}
