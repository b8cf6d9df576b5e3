import type { ClusterSpec, CommandedSwitch, EffectContext } from '../../core/index.js';
import { valueOf } from '../../core/index.js';
import type { AdapterDependencies } from './adapter.js';
import { askForChange } from './ask-for-change.js';
import { onAny } from './groups.js';
import type { Look } from './observe.js';

/** How long the adapter may take for it, ms. */
const commitMs = 30_000;

export function createVersionSwitch(deps: AdapterDependencies, observe: Look): Required<CommandedSwitch> {
  const change =
    (verb: 'raise' | 'lower') => async (cluster: ClusterSpec, to: string, ctx: EffectContext) => {
      const view = await observe(cluster, ctx);
      const ask = (node: string) =>
        askForChange({ ...deps, cluster, ctx }, node, verb, { level: to }, commitMs);
      for (const { primaries, nodes } of view.groups) {
        if (nodes.every((n) => n.featureLevel && valueOf(n.featureLevel) === to)) continue;
        await onAny(primaries.length > 0 ? primaries.slice(0, 1) : nodes.map((n) => n.id), ctx, ask);
      }
    };
  return { kind: 'by-command', raise: change('raise'), lower: change('lower') };
}
