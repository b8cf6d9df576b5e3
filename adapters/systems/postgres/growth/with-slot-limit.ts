import type { GrowthFacet } from '../../../../core/ports/growth.js';
import { locatePrimary } from '../server/primary.js';
import { limitSlots, removeSlotLimit, removeSlotLimits, slotLimitNote } from '../server/slot-limit.js';
import type { GrowthDependencies } from './joiner.js';
import { omitNodes } from '../clone/members.js';

/**
 * Limits the WAL that the primary retains for a new replica, from `fill` until `admit` or `retire`. Without a
 * limit, the replica's slot could fill the primary's disk while the run is blocked.
 */
export const withSlotLimit = (
  growth: GrowthFacet,
  { sessions, host }: Pick<GrowthDependencies, 'sessions' | 'host'>,
): GrowthFacet => ({
  ...growth,
  async inspect(...input) {
    const prospect = await growth.inspect(...input);
    return { ...prospect, notes: [...prospect.notes, slotLimitNote] };
  },
  async fill(cluster, joining, ctx) {
    await limitSlots(host, await locatePrimary(sessions, omitNodes(cluster, joining.node)), ctx);
    return growth.fill(cluster, joining, ctx);
  },
  async admit(cluster, joining, ctx) {
    await growth.admit(cluster, joining, ctx);
    // The base backup has copied the primary's limit.
    await sessions.withClient(cluster, joining.node, removeSlotLimit);
    await removeSlotLimits(sessions, omitNodes(cluster, joining.node));
  },
  async retire(cluster, joining, ...input) {
    const result = await growth.retire(cluster, joining, ...input);
    await removeSlotLimits(sessions, omitNodes(cluster, joining.node));
    return result;
  },
});
