import { z } from 'zod';
import { Time, Count } from '../../schema-values.js';

/** A growth with a seed also sets some of these fields. See R-FORM. */
export const formationFields = {
  seed: z.string().optional().describe('The standalone node from which the cluster is formed.'),
  stages: z
    .array(z.string())
    .optional()
    .describe('Cluster formation only. The stages requested for this run.'),
  mode: z
    .enum(['standalone', 'preparing', 'seeded', 'cluster'])
    .optional()
    .describe(
      'The conversion state of the original standalone node, as recorded in `<data directory>.rollgate-mode.json`. Omitted if the file was not read.',
    ),
  checkpoint: z
    .string()
    .optional()
    .describe(
      'The latest milestone of the cluster formation, such as `snapshot-saved`. Omitted if none has been reached.',
    ),
  checkpoints: z
    .array(z.strictObject({ name: z.string(), at: Time }))
    .optional()
    .describe('The cluster formation milestones that this run reached, in order.'),
  keptStandalone: z
    .string()
    .optional()
    .describe('The path at which the original data of the standalone node is kept.'),
  snapshot: z
    .strictObject({
      content: z.string().describe('A system-specific description of the snapshot contents.'),
      sha256: z.string(),
      hash: z
        .string()
        .describe(
          'The hash of the snapshot contents, used to verify the data after the snapshot is restored.',
        ),
      bytes: Count,
    })
    .optional()
    .describe('The snapshot of the standalone node from which the first cluster member was restored.'),
};
