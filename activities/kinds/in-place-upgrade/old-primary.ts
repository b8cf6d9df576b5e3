import { isOfMajor } from '../../../core/kinds/in-place-upgrade/state.js';
import type { EffectContext } from '../../../core/ports/context.js';
import type { DataSystem } from '../../../core/ports/data-system.js';
import type { InPlaceTarget } from '../../../core/kinds/in-place-upgrade/activities.js';
import type { ClusterSpec } from '../../../core/spec.js';
import { findNode, valueOf } from '../../../core/view.js';

/** While the primary still runs the old version, the outage has not started. */
export async function isOldPrimaryUp(
  { system }: { readonly system: (cluster: ClusterSpec) => DataSystem },
  { cluster, layout, inPlace }: InPlaceTarget,
  ctx: EffectContext,
): Promise<boolean> {
  const node = findNode(await system(cluster).observe(cluster, ctx), layout.primary);
  return (
    node !== undefined && valueOf(node.role) === 'primary' && !isOfMajor(valueOf(node.version), inPlace.to)
  );
}
