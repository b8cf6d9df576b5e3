import type { Operation, WorkflowStart } from '../../core/api/launch.js';
import { isParsedInput } from '../../core/api/parsed-input.js';
import {
  apiVersion,
  type ClusterSpec,
  type PipelineInput,
  RollgateError,
  type RunSpec,
} from '../../core/index.js';
import type { Plugins } from '../../adapters/registry/plugins.js';
import { kindName } from '../../adapters/spec/former-spellings.js';
import { checkTrain, type Specs } from '../../adapters/spec/index.js';
import { notInRequest, parseRequestSpecs } from '../../adapters/spec/parse-specs.js';
import { pipelineRun, type RunStart, runStartOf, workflowStartOf } from '../../adapters/temporal/runs.js';
import { packTrain, trainStartOf } from '../../adapters/temporal/train-payload.js';
import { invalidRequest, parseFields, readRequest, type RequestParts, toSource } from './read-request.js';
import { requestOfKind } from '../../core/kinds/documents.js';
import type { KindName } from '../../core/kinds/states.js';
import type { Requestable } from '../../adapters/spec/selectors.js';
import { selectOperation, kindsByName } from '../../adapters/spec/choose.js';
import type { RunRequest } from '../../core/kinds/document.js';
import { runKinds } from '../../core/kinds/registry.js';

export interface ResolveContext {
  readonly plugins: Plugins;
  /** The clusters that a request can refer to by name. Undefined if the worker has no inventory. */
  readonly inventory?: readonly ClusterSpec[];
  /** The search attributes that are not registered in the namespace. */
  readonly missing?: readonly string[];
}

const describeRun = (input: (RunSpec & { expectPlan?: string }) | PipelineInput): RunStart =>
  'pipeline' in input ? pipelineRun(input) : runStartOf(input);

/** @throws `SPEC_INVALID` if the input is invalid or names an unknown cluster. */
export function resolveRequest(
  operation: Operation,
  request: unknown,
  context: ResolveContext,
): WorkflowStart {
  const { missing } = context;
  if (operation !== 'ReleaseTrain' && isParsedInput(operation, request))
    return workflowStartOf(describeRun(request as RunSpec | PipelineInput), missing);

  const parts = readRequest(operation, request);
  const { expectPlan, starter } = parts.options;
  const start = (input: RunSpec | PipelineInput): WorkflowStart =>
    workflowStartOf({ ...describeRun({ ...input, expectPlan }), starter }, missing);
  const plain = requestOfKind(operation);
  if (plain) return start(resolvePlain(operation as KindName, plain, parts, context));
  const kind = operation as Requestable;
  const { specs, name } = loadDocuments(kind, parts, context);
  if (kind !== 'ReleaseTrain') return start(selectOperation(specs, kind, name));
  if (expectPlan !== undefined)
    throw invalidRequest(operation, 'a release train does not accept "expectPlan"');
  if (starter !== undefined) throw invalidRequest(operation, 'a release train does not accept "starter"');
  const { train, clusters } = checkTrain(specs, name);
  return trainStartOf(packTrain(train, clusters));
}

/** Validates the documents of a request, and returns them with the name of the one to run. */
function loadDocuments(
  kind: Requestable,
  { options, sources, spec }: RequestParts,
  { plugins, inventory }: ResolveContext,
): { specs: Specs; name: string } {
  const wanted = options.name ?? (spec && defaultName(spec));
  const inline = spec ? [toSource({ apiVersion, kind, metadata: { name: wanted }, spec }, 'input')] : [];
  const specs = parseRequestSpecs([...sources, ...inline], plugins, inventory);
  const names = [...kindsByName(specs, kind).keys()];
  const [name, ...others] = names.filter((candidate) => wanted === undefined || candidate === wanted);
  if (name === undefined)
    throw invalidRequest(
      kind,
      `the input has no ${kindName(kind)} document${wanted === undefined ? '' : ` named "${wanted}"`}`,
    );
  if (others.length > 0)
    throw invalidRequest(
      kind,
      `the input has several ${kindName(kind)} documents (${names.join(', ')}) and no "name" that selects one`,
    );
  return { specs, name };
}

const defaultName = ({ to }: Readonly<Record<string, unknown>>): string =>
  typeof to === 'string' && /^[\d.]*\d$/.test(to) ? `to-${to}` : 'request';

/** A drain has no document of its own. */
function resolvePlain(
  kind: KindName,
  request: RunRequest<{ cluster: string }>,
  { sources, spec }: RequestParts,
  { plugins, inventory }: ResolveContext,
): RunSpec {
  const fields = parseFields(kind, request.schema, spec ?? {});
  const name = fields.cluster;
  const { clusters } = parseRequestSpecs(sources, plugins, inventory);
  const cluster = clusters.get(name);
  if (!cluster) {
    const { message, remedy } = notInRequest(name, [...clusters.keys()], inventory);
    throw new RollgateError('SPEC_INVALID', message, remedy);
  }
  const [mistake] = request.checkAgainst(fields, cluster);
  if (mistake) throw invalidRequest(kind, mistake.message);
  return { cluster, [runKinds[kind].document]: request.toDocument(fields) } as unknown as RunSpec;
}
