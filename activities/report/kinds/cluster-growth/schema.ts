import { z } from 'zod';
import { Count } from '../../schema-values.js';

export const growthFields = {
  expansion: z
    .strictObject({ target: z.string().optional(), done: Count, total: Count })
    .optional()
    .describe(
      'In a growth with a seed, the node that is being added and the number of nodes that have joined.',
    ),
  membership: z
    .array(
      z.strictObject({
        group: z.string(),
        leader: z.string().optional(),
        term: Count.optional(),
        members: z.array(z.strictObject({ node: z.string(), applied: Count.optional() })),
      }),
    )
    .optional()
    .describe(
      'In the growth of a consensus cluster, the last observed leader, term, members and applied indexes.',
    ),
};
