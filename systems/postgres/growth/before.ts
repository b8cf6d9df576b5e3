import { z } from 'zod';
import type { GrowthProspect } from '../../../core/ports/growth.js';

/** What the plan of a growth has found, and decided. */
const Before = z.object({
  added: z.array(z.string()),
  /** Commits wait for no replica, and are to wait for one as soon as there are two. */
  becomesSynchronous: z.boolean(),
  /** synchronous_standby_names of each member: in effect, and in its postgresql.auto.conf. */
  rules: z.record(z.string(), z.object({ value: z.string(), written: z.string().optional() })).default({}),
  /** Of each node that joins. */
  slots: z.record(z.string(), z.string()).default({}),
});
export type Before = z.infer<typeof Before>;

export const noteBefore = (before: z.input<typeof Before>): GrowthProspect['before'] => ({
  postgres: JSON.stringify(before),
});

export const beforeOf = ({ before }: Pick<GrowthProspect, 'before'>): Before =>
  Before.parse(JSON.parse(before['postgres'] ?? '{}'));
