import { Command } from 'commander';
import { type ClusterSpec, RollgateError } from '../../../core/index.js';
import { type Check, clusterChecks } from '../../diagnose.js';
import type { RollgateClient } from '../../rollgate-client.js';
import { loadSpecs, parseSpecs } from '../../spec/index.js';
import type { Cli, Paint } from '../cli.js';
import { fileOption } from '../options.js';
import { exitCodes } from '../print-error.js';

export function workerCommand(cli: Cli): Command {
  return new Command('worker')
    .description('do the work of runs, until told to stop; several may run at once')
    .option('--artifacts <directory>', 'where runs leave their summaries', 'artifacts')
    .option('--metrics <ip:port>', 'serve /metrics for Prometheus there: runs and trains that wait')
    .action(
      cli.action(
        async (run, options: { readonly artifacts: string; readonly metrics?: string }) => {
          // Loaded here alone: the other commands need neither the SDK's native part nor the adapters.
          const { runWorker } = await import('../../../worker/index.js');
          await runWorker({
            taskQueue: run.taskQueue,
            artifacts: options.artifacts,
            metrics: options.metrics,
            plugins: run.plugins,
            codec: run.codec,
            signal: run.context.signal,
          });
          return exitCodes.done;
        },
        { ownsInterrupt: true },
      ),
    );
}

export function doctorCommand(cli: Cli): Command {
  return new Command('doctor')
    .description(
      'check Temporal, namespace, search attributes and workers; with a file every node of its clusters',
    )
    .addOption(
      fileOption('file with a Cluster; what is accepted in an upgrade or a migration beside it counts'),
    )
    .option('--accept <name...>', 'a risk that you accept, by the name that is printed here')
    .action(
      cli.action(async (run, options: { readonly file?: readonly string[]; readonly accept?: string[] }) => {
        const specs = options.file ? await loadSpecs(options.file, run.plugins) : parseSpecs([]);
        const runs = [specs.upgrades, specs.switches, specs.formations, specs.migrations].flatMap(
          (kind): { readonly accept: readonly string[] }[] => [...kind.values()],
        );
        const accepted = [...(options.accept ?? []), ...runs.flatMap(({ accept }) => accept)];
        const clusters = [...specs.clusters.values()];
        const checks = [...(await run.client.diagnose())];
        const reachable = checks.every((c) => c.ok);
        for (const cluster of clusters) {
          checks.push(
            ...(reachable ? await nodeChecks(run.client, cluster, accepted) : [notLookedAt(cluster)]),
          );
        }
        const ok = checks.every((c) => c.ok);
        if (run.output === 'ndjson') for (const check of checks) run.jsonLine(check);
        else run.data({ ok, checks }, checks.flatMap((c) => checkLines(c, run.paint)).join('\n'));
        return ok ? exitCodes.done : exitCodes.failed;
      }),
    );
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
    return [{ name: cluster.name, ok: false, observed: `cannot be observed: ${message}`, remedy }];
  }
}

const notLookedAt = (cluster: ClusterSpec): Check => ({
  name: cluster.name,
  ok: false,
  observed: 'not looked at: the nodes are observed by a worker',
  remedy: 'Do what stands above first.',
});

function checkLines(check: Check, paint: Paint): string[] {
  const mark = check.ok ? paint('green', 'ok  ') : paint('red', 'FAIL');
  return [
    `${mark}  ${check.name}: ${check.observed}`,
    ...(check.remedy === undefined ? [] : [`      do: ${check.remedy}`]),
  ];
}
