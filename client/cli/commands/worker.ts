import { Command } from 'commander';
import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { isSelected } from '../../../core/train/fleet.js';
import { type Check, clusterChecks } from '../../diagnose.js';
import type { RollgateClient } from '../../rollgate-client.js';
import { loadSpecs, parseSpecs, type Specs } from '../../../spec/index.js';
import type { Cli, Paint } from '../cli.js';
import { fileOption, type FileOptions } from '../options.js';
import { exitCodes } from '../print-error.js';

/* Implements `rollgate worker`, and `rollgate doctor`, which checks Temporal, the workers and the nodes. */

interface WorkerFlags {
  readonly artifacts: string;
  readonly clusters?: string;
  readonly inventoryKey?: string;
  readonly metrics?: string;
}

export function workerCommand(cli: Cli): Command {
  return new Command('worker')
    .description(
      'Start a worker, which plans and executes runs.\n\nThe worker runs until it receives SIGINT or SIGTERM. Multiple workers can share a task queue.',
    )
    .option('--artifacts <directory>', 'Directory for run reports', 'artifacts')
    .option(
      '--clusters <directory>',
      'Load the inventory from this directory, and reject any other host, command or secret reference',
    )
    .option(
      '--inventory-key <reference>',
      'Secret reference (env:NAME or file:/path) to a key that all workers with --clusters share (default: generated in the --artifacts directory)',
    )
    .option(
      '--metrics <ip:port>',
      'Serve Prometheus metrics at /metrics on this address, including metrics for waiting runs and release trains',
    )
    .action(
      cli.gracefulAction(async (invocation, options: WorkerFlags) => {
        // Import the worker lazily, because most commands need neither the native Temporal module nor the
        // drivers.
        const { runWorker } = await import('../../../worker/index.js');
        await runWorker({
          taskQueue: invocation.taskQueue,
          artifacts: options.artifacts,
          clusters: options.clusters,
          inventoryKey: options.inventoryKey,
          metrics: options.metrics,
          plugins: invocation.plugins,
          codec: invocation.codec,
          signal: invocation.context.signal,
        });
        return exitCodes.done;
      }),
    );
}

export function doctorCommand(cli: Cli): Command {
  return new Command('doctor')
    .description(
      'Check Temporal, workers and cluster health.\n\nrollgate checks the Temporal connection, namespace, search attributes, workers and their inventory keys. With --file, it also checks every node of each cluster. If the files include a document for a run or release train, the risks in its accept list are treated as acknowledged.',
    )
    .addOption(fileOption('the Cluster documents to check'))
    .option('--accept <name...>', 'Acknowledge risks, using the names shown in the failed checks')
    .action(
      cli.action(async (invocation, options: Partial<FileOptions> & { readonly accept?: string[] }) => {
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
        else
          invocation.data({ ok, checks }, checks.flatMap((c) => checkLines(c, invocation.paint)).join('\n'));
        return ok ? exitCodes.done : exitCodes.failed;
      }),
    );
}

function acknowledgedRisks(specs: Specs, cluster: ClusterSpec): string[] {
  const { upgrades, switches, formations, growths, storageChanges, inPlaceUpgrades, migrations, trains } =
    specs;
  const runs = [upgrades, switches, formations, growths, storageChanges, inPlaceUpgrades, specs.maintenances];
  return [
    ...runs.flatMap((documents) =>
      [...documents.values()].flatMap((run) => (run.cluster === cluster.name ? run.accept : [])),
    ),
    ...[...migrations.values()].flatMap((run) =>
      [run.source, run.destination].includes(cluster.name) ? run.accept : [],
    ),
    ...[...trains.values()].flatMap((train) => (isSelected(train, cluster) ? train.upgrade.accept : [])),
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
