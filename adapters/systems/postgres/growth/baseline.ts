import { z } from 'zod';
import type { GrowthPreflight } from '../../../../core/ports/growth.js';

/**
 * The original state and the plan's decisions, which the run stores as JSON in `before`. A rollback uses them
 * to restore `synchronous_standby_names` and to drop the slots of the joining nodes.
 */
const GrowthBaseline = z.object({
  /** The IDs of the new nodes, excluding those that are rebuilt. */
  added: z.array(z.string()),
  /** Whether an asynchronous cluster gets one synchronous standby as soon as two replicas are streaming. */
  becomesSynchronous: z.boolean(),
  /**
   * Each member's `synchronous_standby_names`: the effective `value`, and the one `written` in
   * postgresql.auto.conf.
   */
  rules: z.record(z.string(), z.object({ value: z.string(), written: z.string().optional() })).default({}),
  /** The replication slot name for each joining node's ID. */
  slots: z.record(z.string(), z.string()).default({}),
  /** Set if the joining node replicates without a slot, so that its slot only retains WAL until it has caught up. */
  isSlotTemporary: z.boolean().optional(),
  /** The addresses that the joining node uses for other nodes, if they differ from the cluster file. */
  aliases: z.record(z.string(), z.string()).optional(),
});
export type GrowthBaseline = z.infer<typeof GrowthBaseline>;

export const encodeBaseline = (baseline: z.input<typeof GrowthBaseline>): GrowthPreflight['before'] => ({
  postgres: JSON.stringify(baseline),
});

export const decodeBaseline = ({ before }: Pick<GrowthPreflight, 'before'>): GrowthBaseline =>
  GrowthBaseline.parse(JSON.parse(before['postgres'] ?? '{}'));
