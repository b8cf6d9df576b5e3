import { z, type ZodType } from 'zod';
import type { Kind } from '../../core/schemas.js';
import {
  type Verb,
  responses,
  UnknownOutcome,
  BaseRequest,
  Refusal,
  requests,
  requiredVerbs,
} from '../systems/program/protocol.js';
import { noPlugins, type Plugins } from '../registry/plugins.js';
import { documentSchemas } from './document-schemas.js';
import { addSpellings, kindName } from './former-spellings.js';
import { withValueForms } from './normalize.js';

export type JsonSchema = z.core.JSONSchema.BaseSchema;

/**
 * Returns a JSON Schema of draft 2020-12. Without a kind, the schema is a union from which editors select by
 * the `kind` key.
 */
export function jsonSchema(kind?: Kind, plugins: Plugins = noPlugins): JsonSchema {
  return inputSchema('file', kind, plugins);
}

/** A document that is passed as a value has no source text, so its versions must be strings. */
export function inputSchema(input: 'file' | 'value', kind: Kind | undefined, plugins: Plugins): JsonSchema {
  const schemas = documentSchemas(plugins);
  const { Cluster, ...runs } = schemas;
  const schema =
    kind === undefined ? z.discriminatedUnion('kind', [Cluster, ...Object.values(runs)]) : schemas[kind];
  const { $schema, ...rest } = withValueForms(
    z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }),
    input,
  );
  // The Zod schemas have only one name for each renamed key or kind. Add the other name in place.
  for (const document of rest.oneOf ?? [rest]) addSpellings(document);
  return { $schema, title: kind === undefined ? 'rollgate' : `rollgate ${kindName(kind)}`, ...rest };
}

/**
 * Each verb has a `request` and a response (`answer`), which is a result, a rejection without any effect
 * (`Refusal`), or an unknown outcome. Verbs that an adapter need not implement are optional properties.
 */
export function adapterSchema(): JsonSchema {
  const verbs = Object.keys(responses) as Verb[];
  const exchange = (verb: Verb): ZodType => {
    const request = BaseRequest.extend({ verb: z.literal(verb) }).extend(requests[verb].shape);
    const schema = z.object({ request, answer: z.union([responses[verb], Refusal, UnknownOutcome]) });
    const text = responses[verb].description ?? '';
    const isRequired = requiredVerbs.some((required) => required === verb);
    return isRequired ? schema.describe(text) : schema.optional().describe(text);
  };
  const { $schema, ...rest } = z.toJSONSchema(
    z.object(Object.fromEntries(verbs.map((verb) => [verb, exchange(verb)]))),
    { io: 'input', reused: 'inline' },
  );
  return {
    $schema,
    title: 'rollgate adapter',
    description:
      'rollgate starts one adapter process per request. It passes the operation name (the verb) as the last argument, writes the request to standard input and reads the response from standard output. A nonzero exit code means that the operation may or may not have taken effect.',
    ...rest,
  };
}
