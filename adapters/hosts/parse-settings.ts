import type { z } from 'zod';
import { type NodeSpec, RollgateError } from '../../core/index.js';

export function parseHostSettings<T>(schema: z.ZodType<T>, node: NodeSpec): T {
  const parsed = schema.safeParse(node.host);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw new RollgateError(
    'SPEC_INVALID',
    `invalid host setting "${issue?.path.join('.') ?? ''}" for node ${node.id} (${issue?.message ?? 'validation failed'})`,
    "Correct the node's host settings in the cluster file.",
  );
}
