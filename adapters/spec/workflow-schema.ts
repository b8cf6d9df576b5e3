import { z, type ZodType } from 'zod';
import type { Operation } from '../../core/api/launch.js';
import { RequestOptions } from '../../core/api/spec.js';
import { publicTrainControls, publicWorkflows } from '../../core/api/workflow-types.js';
import { controlActions } from '../../core/index.js';
import { noPlugins, type Plugins } from '../registry/plugins.js';
import { schemaName } from './former-spellings.js';
import { inputSchema, type JsonSchema } from './json-schema.js';
import { requestOfKind } from '../../core/kinds/documents.js';
import type { Kind } from '../../core/schemas.js';
import * as messages from './workflow-messages.js';

const ref = (name: string): JsonSchema => ({ $ref: `#/$defs/${name}` });
const object = (properties: JsonSchema['properties']): JsonSchema => ({
  type: 'object',
  properties,
  additionalProperties: false,
});
const each = (names: readonly string[], schema: JsonSchema): JsonSchema =>
  object(Object.fromEntries(names.map((name) => [name, schema])));

function convert(schema: ZodType): JsonSchema {
  const converted = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  delete converted.$schema;
  return converted;
}

/**
 * Returns the JSON Schema of the workflow API. It has a property for each workflow type, which describes its `input`,
 * `result`, `signals`, `updates` and `queries` with references to the named schemas in `$defs`.
 */
export function workflowSchema(plugins: Plugins = noPlugins): JsonSchema {
  const { $schema, oneOf } = inputSchema('value', undefined, plugins);
  const source: JsonSchema[] = [ref('Document'), { type: 'string', description: 'YAML text.' }];
  const operations = [...new Set(Object.values(publicWorkflows))];
  return {
    $schema,
    title: 'rollgate workflows',
    ...object(
      Object.fromEntries(
        Object.entries(publicWorkflows).map(([type, operation]) => [type, interfaceOf(type, operation)]),
      ),
    ),
    $defs: {
      ...Object.fromEntries(
        operations.map((operation) => [inputName(operation), inputOf(operation, plugins)]),
      ),
      Document: { oneOf },
      Documents: { anyOf: [...source, { type: 'array', items: { anyOf: source } }] },
      RunSummary: convert(messages.runSummary),
      TrainSummary: convert(messages.trainSummary),
      RunControl: convert(messages.runControl),
      TrainControl: convert(messages.trainControl),
      ControlReply: convert(messages.controlReply),
      Plan: convert(messages.plan),
      PipelinePlan: convert(messages.pipelinePlan),
    },
  };
}

const inputName = (operation: Operation): string => `${schemaName(operation)}Input`;

function interfaceOf(type: string, operation: Operation): JsonSchema {
  const input = ref(inputName(operation));
  if (type.startsWith('plan'))
    return object({ input, result: ref(operation === 'Pipeline' ? 'PipelinePlan' : 'Plan') });
  const [controls, control, summary] =
    operation === 'ReleaseTrain'
      ? [publicTrainControls, ref('TrainControl'), ref('TrainSummary')]
      : [controlActions, ref('RunControl'), ref('RunSummary')];
  return object({
    input,
    result: summary,
    signals: each(controls, control),
    updates: each(controls, object({ input: control, result: ref('ControlReply') })),
    queries: object({ summary: { anyOf: [summary, { type: 'null' }] } }),
  });
}

/** Describes the forms that `activities/launch/read-request.ts` reads. */
function inputOf(operation: Operation, plugins: Plugins): JsonSchema {
  const allowed =
    operation === 'ReleaseTrain' ? RequestOptions.omit({ expectPlan: true, starter: true }) : RequestOptions;
  const options = { ...convert(allowed).properties, documents: ref('Documents') };
  const request = requestOfKind(operation);
  const spec = request
    ? convert(request.schema)
    : (inputSchema('value', operation as Kind, plugins).properties?.['spec'] as JsonSchema);
  const properties: JsonSchema['properties'] = { ...spec.properties, ...options };
  for (const key of ['cluster', 'source', 'destination']) {
    const name = properties[key];
    if (typeof name === 'object') properties[key] = { anyOf: [name, ref('Document')] };
  }
  const shortForm = { ...spec, properties };
  if (request) return shortForm;
  return {
    anyOf: [
      shortForm,
      ref('Documents'),
      { ...object(options), additionalProperties: ref('Document'), minProperties: 1 },
    ],
  };
}
