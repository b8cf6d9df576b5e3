import type { z } from 'zod';
import type { Operation } from '../../core/api/launch.js';
import { isRecord } from '../../core/api/shapes.js';
import { RequestOptions } from '../../core/api/spec.js';
import { apiVersion, RollgateError } from '../../core/index.js';
import { kindName } from '../../adapters/spec/former-spellings.js';
import type { Source } from '../../adapters/spec/read-documents.js';
import { requestOfKind } from '../../core/kinds/documents.js';

export interface RequestParts {
  readonly options: z.infer<typeof RequestOptions>;
  /** The complete documents in the input. */
  readonly sources: readonly Source[];
  /** The remaining keys, which are the `spec` of the operation. Undefined if there are none. */
  readonly spec?: Readonly<Record<string, unknown>>;
}

const isDocument = (value: unknown): value is Record<string, unknown> =>
  isRecord(value) && ('apiVersion' in value || ('kind' in value && 'spec' in value));

/** The label takes the place of a file name in error messages. */
export const toSource = (document: unknown, label: string): Source => ({
  file: label,
  isGenerated: typeof document !== 'string',
  text: typeof document === 'string' ? document : JSON.stringify(document),
});

const toSources = (documents: unknown, label: string): Source[] =>
  Array.isArray(documents)
    ? documents.map((document, i) => toSource(document, `${label}[${i}]`))
    : [toSource(documents, label)];

/**
 * Reads any of these forms of input:
 *
 * - A document, YAML text, or a list of either.
 * - An object with the keys of the operation's `spec` and of `RequestOptions`. A cluster name can be replaced with the
 *   Cluster document, and any other key can hold a document too.
 */
export function readRequest(operation: Operation, request: unknown): RequestParts {
  if (typeof request === 'string' || Array.isArray(request) || isDocument(request))
    return { options: {}, sources: toSources(request, 'input') };
  if (!isRecord(request))
    throw invalidRequest(
      operation,
      request === undefined || request === null ? 'the input is missing' : `the input is a ${typeof request}`,
    );

  const options = parseFields(operation, RequestOptions, request);
  const sources = options.documents === undefined ? [] : toSources(options.documents, 'input.documents');
  const fields = Object.entries(request).filter(([key]) => !Object.hasOwn(RequestOptions.shape, key));
  const spec = Object.fromEntries(fields);
  for (const [key, value] of fields) {
    if (!isDocument(value)) continue;
    sources.push(toSource(value, `input.${key}`));
    spec[key] = isRecord(value['metadata']) ? value['metadata']['name'] : undefined;
  }
  return { options, sources, spec: fields.every(([, value]) => isDocument(value)) ? undefined : spec };
}

export function parseFields<T>(operation: Operation, schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const problems = result.error.issues.map(
    ({ path, message }) => `${['input', ...path].join('.')}: ${message}`,
  );
  throw invalidRequest(operation, problems.join('; '));
}

export function invalidRequest(operation: Operation, message: string): RollgateError {
  const request = requestOfKind(operation);
  return new RollgateError(
    'SPEC_INVALID',
    message,
    request
      ? `Pass an object such as ${request.example}. See docs/reference/workflows.md.`
      : `Pass one ${kindName(operation)} document with "apiVersion": "${apiVersion}", or an object with the keys of its "spec". See docs/reference/workflows.md.`,
  );
}
