import { z } from 'zod';
import { Name } from '../../spec-values.js';

export const taskFields = {
  tasks: z.record(Name, z.strictObject({})).optional().describe('Maintenance tasks, by name.'),
} as const;
