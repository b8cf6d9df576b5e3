import { type ArtifactSpec, type EffectContext, messageOf } from '../../core/index.js';
import type { DiscoveredNode } from '../../core/ports/discovery.js';
import { discoverHost, type FoundHost } from '../hosts/installed/discover.js';
import { type DetectedRouter, detectRouters } from '../routers/discover.js';
import type { HostConnection } from '../shell/settings.js';

/** A failure becomes a review item. */
export async function inspectHost(
  machine: HostConnection,
  node: DiscoveredNode & { readonly to: string | undefined },
  ctx: EffectContext,
): Promise<FoundHost & { readonly routers: readonly DetectedRouter[] }> {
  let found: FoundHost | undefined;
  try {
    found = await discoverHost(machine, node, ctx);
    return { ...found, routers: await detectRouters(machine, node.id, ctx) };
  } catch (error) {
    ctx.signal.throwIfAborted();
    const failure = found
      ? 'Could not check this host for proxies'
      : 'Could not inspect the host of this node';
    found ??= {
      host: { kind: 'installed', machine, dataDir: node.process.dataDir },
      artifacts: {},
      decide: [],
    };
    return { ...found, decide: [...found.decide, `${failure}: ${messageOf(error)}`], routers: [] };
  }
}

export function mergeArtifacts(
  artifacts: Record<string, ArtifactSpec>,
  added: FoundHost['artifacts'],
): string[] {
  const conflicts: string[] = [];
  for (const [version, artifact] of Object.entries(added)) {
    artifacts[version] ??= artifact;
    if (JSON.stringify(artifacts[version]) !== JSON.stringify(artifact)) {
      conflicts.push(
        `Version ${version} uses different packages or a different installation directory on this node than on the nodes listed above. Check the artifacts key.`,
      );
    }
  }
  return conflicts;
}
