import { Command, Option } from 'commander';
import type { Phase } from '../../../core/index.js';
import { writeArtifacts } from '../../../report/write-artifacts.js';
import { endings, finished, type FormerPhase } from '../../former-names.js';
import type { RunFilter, RunListing } from '../../run-list.js';
import type { Cli, Invocation } from '../cli.js';
import { type FollowOptions, parseCount, timeoutOption } from '../options.js';
import { exitCodeOf, exitCodes } from '../print-error.js';
import { runFrame } from '../run-frame.js';
import { watchRun } from '../watch-run.js';

/*
 * Implements the commands that monitor runs: `list`, `status`, `watch` and `report`. A run is one operation
 * on a cluster, or a pipeline of several, executed as a Temporal workflow.
 */

/**
 * The values of `list --phase`. A phase is a run's current work, its reason for waiting, or its outcome
 * (`endings`). `finished` matches every outcome.
 */
const phases = [
  'planning',
  'rolling',
  'switching',
  'forming',
  'growing',
  'changing-storage',
  'migrating',
  'draining',
  'rejoining',
  'waiting-for-approval',
  'waiting-for-window',
  'waiting-for-caller',
  'paused',
  'blocked',
  'rolling-back',
  'finishing',
  ...endings,
  finished,
] as const satisfies readonly (Phase | FormerPhase)[];

/** Returns the TARGET column, which lists all stages for a pipeline. */
const targetOf = ({ target, pipeline }: RunListing): string =>
  pipeline ? `pipeline ${pipeline.name}: ${pipeline.stages.join(', ')}` : target;

/**
 * Returns the STATUS column: the phase, or text such as `terminated while rolling` if the workflow was closed
 * externally.
 */
const statusOf = ({ phase, workflow }: RunListing): string =>
  // Temporal reports aborted and rolled-back runs as failed, so a final phase is more precise.
  ['running', 'paused', 'completed'].includes(workflow) || endings.some((ending) => ending === phase)
    ? phase
    : `${workflow} while ${phase}`;

export function listCommand(cli: Cli): Command {
  return new Command('list')
    .description('List runs, newest first.')
    .option('--cluster <name>', 'Show only runs on this cluster')
    .addOption(new Option('--phase <phase>', 'Show only runs in this phase').choices(phases))
    .addOption(
      new Option('--limit <count>', 'Maximum number of runs to list').argParser(parseCount).default(50),
    )
    .action(
      cli.action(async (invocation, options: RunFilter) => {
        invocation.table(
          await invocation.client.list(options),
          ['CLUSTER', 'SYSTEM', 'TARGET', 'STATUS', 'STARTED', 'FINISHED', 'RUN ID'],
          (r) => [r.cluster, r.system, targetOf(r), statusOf(r), r.startedAt, r.endedAt ?? '', r.runId],
        );
        return exitCodes.done;
      }),
    );
}

export function statusCommand(cli: Cli): Command {
  return new Command('status')
    .description(
      'Show the status of a run.\n\nExit codes: 0 if the run is in progress or completed, 1 if it failed or was aborted, 3 if it was rolled back, 4 if cleanup is incomplete, 5 if it is waiting for approval.',
    )
    .argument('<cluster>', 'Cluster name or workflow ID')
    .option('--run-id <id>', 'ID of an earlier run (default: the latest run)')
    .action(
      cli.action(async (invocation, cluster: string, options: { readonly runId?: string }) => {
        const handle = await invocation.client.get(cluster, options.runId);
        const state = await handle.status();
        const { train } = handle;
        const trainNote =
          train === undefined
            ? ''
            : `\n\nThis run was started by release train ${train}. For details, use: rollgate train status ${train}`;
        invocation.data({ ...state, train }, `${runFrame(state, invocation.paint)}${trainNote}`);
        return exitCodeOf(state);
      }),
    );
}

export function watchCommand(cli: Cli): Command {
  return new Command('watch')
    .description(
      'Watch a run until it finishes.\n\nrollgate prints one line per event. On a terminal, it also displays a live status table.',
    )
    .argument('<cluster>', 'Cluster name or workflow ID')
    .option('--run-id <id>', 'ID of an earlier run (default: the latest run)')
    .addOption(timeoutOption())
    .option('--exit-on-approval', 'Exit with code 5 when a step is waiting for approval')
    .action(
      cli.gracefulAction(
        async (invocation, cluster: string, options: FollowOptions & { readonly runId?: string }) =>
          watchRun(invocation, await invocation.client.get(cluster, options.runId), options, 'data'),
      ),
    );
}

export interface ReportOptions {
  readonly runId?: string;
  readonly out: string;
}

export function reportCommand(cli: Cli): Command {
  return addReportOptions(
    new Command('report')
      .description(
        'Write the report for a run.\n\nThe report consists of summary.json, summary.txt and report.html. The run can be finished or still in progress.',
      )
      .argument('<cluster>', 'Cluster name or workflow ID'),
  ).action(
    cli.action((invocation, cluster: string, options: ReportOptions) =>
      writeReport(invocation, cluster, options),
    ),
  );
}

export const addReportOptions = (command: Command): Command =>
  command
    .option('--run-id <id>', 'ID of an earlier run (default: the latest run)')
    .option('--out <directory>', 'Output directory; each run has its own subdirectory', 'artifacts');

/** Writes the report files of a run, prints their paths and returns the exit code. */
export async function writeReport(
  invocation: Invocation,
  cluster: string,
  { runId, out }: ReportOptions,
): Promise<number> {
  const handle = await invocation.client.get(cluster, runId);
  const written = await writeArtifacts(await handle.status(), out);
  invocation.data(written, written.files.join('\n'));
  return exitCodes.done;
}
