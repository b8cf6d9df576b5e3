import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { isSelected } from '../../../core/train/fleet.js';
import { type Check, clusterChecks } from '../../diagnose.js';
import type { RollgateClient } from '../../rollgate-client.js';
import { loadSpecs, parseSpecs, type Specs } from '../../../adapters/spec/index.js';
import type { Paint, Invocation } from '../cli.js';
import type { FileOptions } from '../options.js';
import { exitCodes } from '../print-error.js';
import { documentedKinds } from '../../../core/kinds/documents.js';
import { runDocumentOf, documentsOf, clusterReferences } from '../../../adapters/spec/specs.js';
import { runSettingsOf } from '../../../core/train/operation.js';

interface WorkerFlags {
  readonly artifacts: string;
  readonly clusters?: string;
  readonly inventoryKey?: string;
  readonly metrics?: string;
  readonly health?: string;
}

export async function startWorker(invocation: Invocation, options: WorkerFlags): Promise<number> {
  // Import the worker lazily, because most commands need neither the native Temporal module nor the
  // drivers.
  const { runWorker } = await import('../../../worker/index.js');
  await runWorker({
    taskQueue: invocation.taskQueue,
    artifacts: options.artifacts,
    clusters: options.clusters,
    inventoryKey: options.inventoryKey,
    metrics: options.metrics,
    health: options.health,
    plugins: invocation.plugins,
    codec: invocation.codec,
    signal: invocation.context.signal,
  });
  return exitCodes.done;
}

export async function runDoctor(
  invocation: Invocation,
  options: Partial<FileOptions> & { readonly accept?: string[] },
): Promise<number> {
  const specs = options.file ? await loadSpecs(options.file, invocation.plugins) : parseSpecs([]);
  const clusters = [...specs.clusters.values()];
  const checks = [...(await invocation.client.diagnose())];
  const reachable = checks.every((c) => c.ok);
  for (const cluster of clusters) {
    const accepted = [...(options.accept ?? []), ...acknowledgedRisks(specs, cluster)];
    checks.push(
      ...(reachable ? await nodeChecks(invocation.client, cluster, accepted) : [skippedCheck(cluster)]),
    );
  }
  const ok = checks.every((c) => c.ok);
  if (invocation.output === 'ndjson') for (const check of checks) invocation.jsonLine(check);
  else invocation.data({ ok, checks }, checks.flatMap((c) => checkLines(c, invocation.paint)).join('\n'));
  return ok ? exitCodes.done : exitCodes.failed;
}

function acknowledgedRisks(specs: Specs, cluster: ClusterSpec): string[] {
  const runs = documentedKinds
    .map(runDocumentOf)
    .flatMap((kind) =>
      [...documentsOf(specs, kind).values()].filter((run) =>
        clusterReferences(kind, run).some(({ name }) => name === cluster.name),
      ),
    );
  return [
    ...runs.flatMap((run) => run.accept),
    ...[...specs.trains.values()].flatMap((train) =>
      isSelected(train, cluster) ? runSettingsOf(train).accept : [],
    ),
  ];
}

async function nodeChecks(
  client: RollgateClient,
  cluster: ClusterSpec,
  accepted: readonly string[],
): Promise<readonly Check[]> {
  try {
    return clusterChecks(await client.inspect(cluster), accepted);
  } catch (error) {
    if (!(error instanceof RollgateError)) throw error;
    const { message, remedy } = error;
    return [{ name: cluster.name, ok: false, observed: `could not inspect the cluster: ${message}`, remedy }];
  }
}

const skippedCheck = (cluster: ClusterSpec): Check => ({
  name: cluster.name,
  ok: false,
  observed: 'not checked, because inspecting nodes requires Temporal and a running worker',
  remedy: 'Fix the failed checks above, then run "rollgate doctor" again.',
});

function checkLines(check: Check, paint: Paint): string[] {
  const mark = check.ok ? paint('green', 'ok  ') : paint('red', 'FAIL');
  return [
    `${mark}  ${check.name}: ${check.observed}`,
    ...(check.remedy === undefined ? [] : [`      Fix: ${check.remedy}`]),
  ];
}
