import { z } from 'zod';
import { workflowSchema } from '../../../adapters/spec/index.js';

/** The round trip through JSON yields the schema as `rollgate schema workflows` prints it. */
const schema = z.fromJSONSchema(JSON.parse(JSON.stringify(workflowSchema())) as Record<string, unknown>);

/** Validates the `input`, `result` and other values of a workflow type against the published JSON Schema. */
export const schemaError = (type: string, values: object): string | undefined =>
  schema.safeParse({ [type]: values }).error?.message.slice(0, 2000);
