import { z } from 'zod';

export const inPlaceFields = {
  writePause: z
    .strictObject({
      limitMs: z.number(),
      predictedMs: z.number().optional(),
      measuredMs: z.number().optional(),
    })
    .optional()
    .describe('In-place major upgrade only. The allowed, predicted and measured write pause at the cutover.'),
};
