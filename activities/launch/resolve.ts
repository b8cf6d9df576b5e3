import type { Operation, WorkflowStart } from '../../core/api/launch.js';
import { isParsedInput } from '../../core/api/parsed-input.js';
import { DrainRequest } from '../../core/api/spec.js';
import {
  apiVersion,
  type ClusterSpec,
  formationStages,
  type PipelineInput,
  RollgateError,
  type RunSpec,
} from '../../core/index.js';
import type { Plugins } from '../../adapters/registry/plugins.js';
import { documentKinds } from '../../adapters/spec/document-kinds.js';
import { kindName } from '../../adapters/spec/former-spellings.js';
import {
  checkFormation,
  checkGrowth,
  checkInPlaceUpgrade,
  checkMajorUpgrade,
  checkPipeline,
  checkStorageChange,
  checkMaintenance,
  checkSwitch,
  checkTarget,
  checkTrain,
  type Specs,
} from '../../adapters/spec/index.js';
import { notInRequest, parseRequestSpecs } from '../../adapters/spec/parse-specs.js';
import {
  drainRun,
  pipelineRun,
  type RunStart,
  runStartOf,
  workflowStartOf,
} from '../../adapters/temporal/runs.js';
import { packTrain, trainStartOf } from '../../adapters/temporal/train-payload.js';
import { invalidRequest, parseFields, readRequest, type RequestParts, toSource } from './read-request.js';
import { majorUpgrades } from '../../adapters/spec/choose.js';

export interface ResolveContext {
  readonly plugins: Plugins;
  /** The clusters that a request can refer to by name. Undefined if the worker has no inventory. */
  readonly inventory?: readonly ClusterSpec[];
  /** The search attributes that are not registered in the namespace. */
  readonly missing?: readonly string[];
}

const selectors = {
  RollingUpgrade: checkTarget,
  VersionSwitch: checkSwitch,
  ClusterFormation: (specs: Specs, name?: string) => ({
    ...checkFormation(specs, name),
    stages: formationStages,
  }),
  ClusterGrowth: checkGrowth,
  StorageChange: checkStorageChange,
  Maintenance: checkMaintenance,
  StorageMigration: checkMajorUpgrade,
  InPlaceUpgrade: checkInPlaceUpgrade,
  Pipeline: checkPipeline,
};

const describeRun = (input: (RunSpec & { expectPlan?: string }) | PipelineInput): RunStart =>
  'pipeline' in input ? pipelineRun(input) : runStartOf(input);

/**
 * Converts the input of a workflow to the run or release train that it requests.
 * @throws `SPEC_INVALID` if the input is invalid or names an unknown cluster.
 */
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
  if (operation === 'NodeDrain')
    return workflowStartOf({ ...resolveDrain(parts, context), starter }, missing);
  const { specs, name } = loadDocuments(operation, parts, context);
  if (operation !== 'ReleaseTrain')
    return workflowStartOf(
      { ...describeRun({ ...selectors[operation](specs, name), expectPlan }), starter },
      missing,
    );
  if (expectPlan !== undefined)
    throw invalidRequest(operation, 'a release train does not accept "expectPlan"');
  if (starter !== undefined) throw invalidRequest(operation, 'a release train does not accept "starter"');
  const { train, clusters } = checkTrain(specs, name);
  return trainStartOf(packTrain(train, clusters));
}

/** Validates the documents of a request, and returns them with the name of the one to run. */
function loadDocuments(
  kind: Exclude<Operation, 'NodeDrain'>,
  { options, sources, spec }: RequestParts,
  { plugins, inventory }: ResolveContext,
): { specs: Specs; name: string } {
  const wanted = options.name ?? (spec && defaultName(spec));
  const inline = spec ? [toSource({ apiVersion, kind, metadata: { name: wanted }, spec }, 'input')] : [];
  const specs = parseRequestSpecs([...sources, ...inline], plugins, inventory);
  const documents =
    kind === 'StorageMigration' ? majorUpgrades(specs) : specs[documentKinds[kind].collection];
  const names = [...documents.keys()];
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
function resolveDrain(
  { options, sources, spec }: RequestParts,
  { plugins, inventory }: ResolveContext,
): RunStart {
  const { cluster: name, node, within, accept } = parseFields('NodeDrain', DrainRequest, spec ?? {});
  const { clusters } = parseRequestSpecs(sources, plugins, inventory);
  const cluster = clusters.get(name);
  if (!cluster) {
    const { message, remedy } = notInRequest(name, [...clusters.keys()], inventory);
    throw new RollgateError('SPEC_INVALID', message, remedy);
  }
  const nodes = cluster.nodes.map(({ id }) => id);
  if (!nodes.includes(node))
    throw invalidRequest(
      'NodeDrain',
      `cluster ${name} has no node "${node}" (available: ${nodes.join(', ')})`,
    );
  const run = drainRun({ cluster, node, withinMs: within, accept });
  return { ...run, input: { ...run.input, expectPlan: options.expectPlan } };
}
