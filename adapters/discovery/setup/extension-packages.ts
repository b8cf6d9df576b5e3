import { isDeepStrictEqual } from 'node:util';
import type { ClusterSpec } from '../../../core/index.js';
import { counterparts } from '../../hosts/installed/major/commands.js';
import { loadablePackages } from '../../hosts/installed/major/packages.js';
import { createNodeBinder } from '../../hosts/installed/node.js';
import type { SetupContext } from '../../systems/setup-context.js';
import type { SetupHost } from './hosts.js';

/** Lists the extension packages that an in-place upgrade to a major version installs, for the sudo rules. */
export async function findExtensionPackages(
  { ctx }: SetupContext,
  hosts: readonly SetupHost[],
  { nodes, artifacts }: ClusterSpec,
  to: string,
): Promise<string[]> {
  const names: string[] = [];
  for (const { machine, scripts } of hosts) {
    for (const node of nodes.filter(({ host }) => isDeepStrictEqual(host['machine'], machine))) {
      // The node's own SSH user may not exist yet.
      const host = createNodeBinder(() => scripts)(node, ctx);
      names.push(...counterparts(host, { to, artifacts, isSupervised: false }, await loadablePackages(host)));
    }
  }
  return [...new Set(names)];
}
