import type { ClusterSpec, CommandedSwitch, EffectContext } from '../../../core/index.js';
import { valueOf } from '../../../core/index.js';
import type { AdapterDependencies } from './adapter.js';
import { requestChange } from './request-change.js';
import { onAnyNode } from './groups.js';
import type { Observe } from './observe.js';

/** How long the adapter may take to commit the change. */
const commitMs = 30_000;

/**
 * Each group that is not at the target level gets the request through its primary, or through any node if
 * there is none.
 */
export function createVersionSwitch(deps: AdapterDependencies, observe: Observe): Required<CommandedSwitch> {
  const change =
    (verb: 'raise' | 'lower') => async (cluster: ClusterSpec, to: string, ctx: EffectContext) => {
      const view = await observe(cluster, ctx);
      const request = (node: string) =>
        requestChange({ ...deps, cluster, ctx }, node, verb, { level: to }, commitMs);
      for (const { primaries, nodes } of view.groups) {
        if (nodes.every((n) => n.featureLevel && valueOf(n.featureLevel) === to)) continue;
        await onAnyNode(primaries.length > 0 ? primaries.slice(0, 1) : nodes.map((n) => n.id), ctx, request);
      }
    };
  return { kind: 'by-command', raise: change('raise'), lower: change('lower') };
}
