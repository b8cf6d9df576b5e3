import { Command } from 'commander';
import type { ClusterFormationSpec, ClusterSpec, FormationStage, RunState } from '../../../core/index.js';
import { formationStages, known, RollgateError, unknown } from '../../../core/index.js';
import { activeRun } from '../../follow-run.js';
import type { RollgateClient } from '../../rollgate-client.js';
import { kindName } from '../../../spec/former-spellings.js';
import { checkFormation, loadSpecs } from '../../../spec/index.js';
import type { Cli, Invocation } from '../cli.js';
import { formationFrame, formationStatus, isConclusive, type ObservedRun } from '../formation-status.js';
import { launch, type LaunchOptions, printPlan } from '../launch.js';
import {
  addFollowOptions,
  type AuditOptions,
  byOption,
  fileOption,
  type FileOptions,
  type FollowOptions,
  planHashOption,
  stageOption,
  verboseOption,
} from '../options.js';
import { exitCodeOf, exitCodes } from '../print-error.js';
import { acceptedText } from '../run-lines.js';
import { watchRun } from '../watch-run.js';
import { addReportOptions, type ReportOptions, writeReport } from './runs.js';

/**
 * Creates `rollgate form`, which converts a standalone etcd node to a cluster in one run or stage by stage. A
 * run is a Temporal workflow, and a cluster has at most one at a time. The progress of a formation is
 * recorded on the nodes, so a later run can continue it or roll it back.
 *
 * `launch` starts a run and `watchRun` displays one. Both receive `options` twice: first for flags such as
 * `--wait`, and then for the file paths to repeat in suggested commands.
 */
export function formCommand(cli: Cli): Command {
  const form = new Command('form').description(
    'Convert a single etcd node to a cluster.\n\nThis operation is called cluster formation. You can run all stages together, or use individual stages to add and remove members.',
  );
  const commands = [
    planFormationCommand(cli),
    ...runFormationCommands(cli),
    formationStatusCommand(cli),
    formationReportCommand(cli),
    rollbackFormationCommand(cli),
  ];
  for (const command of commands) form.addCommand(command);
  return form;
}

/** Creates a subcommand with the options that select a ClusterFormation document. */
const formationCommand = (name: string): Command =>
  new Command(name)
    .addOption(fileOption('the Cluster and ClusterFormation documents').makeOptionMandatory())
    .option('--formation <name>', 'Select a ClusterFormation document by name');

/**
 * Loads the selected ClusterFormation and its cluster.
 * @throws `SpecError` or `USAGE`.
 */
const loadFormation = async (
  invocation: Invocation,
  options: FileOptions,
): Promise<{ cluster: ClusterSpec; formation: ClusterFormationSpec }> =>
  checkFormation(await loadSpecs(options.file, invocation.plugins), options.formation);

interface PlanOptions extends FileOptions {
  readonly verbose?: boolean;
  readonly stage: readonly FormationStage[];
}

function planFormationCommand(cli: Cli): Command {
  return formationCommand('plan')
    .description(
      'Show the plan for a cluster formation (dry run).\n\nExit codes: 0 if the plan can run, 10 if there is nothing to do, 1 if the plan is refused.',
    )
    .addOption(stageOption())
    .addOption(verboseOption())
    .action(
      cli.action(async (invocation, options: PlanOptions) => {
        const { cluster, formation } = await loadFormation(invocation, options);
        return printPlan(invocation, { cluster, formation, stages: options.stage }, options.verbose);
      }),
    );
}

type FormationReportOptions = ReportOptions & Partial<FileOptions>;

/** Creates `form report`, which is like `rollgate report` but can read the cluster name from files. */
function formationReportCommand(cli: Cli): Command {
  const command = new Command('report')
    .description(
      'Write the report for a cluster formation.\n\nThe report consists of summary.json, summary.txt and report.html. The run can be finished or still in progress.',
    )
    .argument('[cluster]', 'Cluster name or workflow ID; optional with --file')
    .addOption(fileOption('the Cluster and ClusterFormation documents'))
    .option('--formation <name>', 'Select a ClusterFormation document by name');
  return addReportOptions(command).action(
    cli.action(async (invocation, cluster: string | undefined, options: FormationReportOptions) =>
      writeReport(invocation, cluster ?? (await loadClusterName(invocation, options)), options),
    ),
  );
}

async function loadClusterName(
  invocation: Invocation,
  { file, formation }: FormationReportOptions,
): Promise<string> {
  if (file) return (await loadFormation(invocation, { file, formation })).cluster.name;
  throw new RollgateError(
    'USAGE',
    '"form report" requires a cluster',
    'Specify the cluster name, or pass the Cluster and ClusterFormation files with -f.',
  );
}

/**
 * Creates `form rollback`. It rolls back the run in progress, or starts a run that only performs the
 * rollback.
 */
function rollbackFormationCommand(cli: Cli): Command {
  const command = formationCommand('rollback')
    .description(
      'Restore the original standalone node.\n\nAfter the new cluster has replaced the standalone node, rollback is no longer possible.',
    )
    .option('--reason <text>', 'Reason to record in the history of the run in progress')
    .addOption(byOption());
  return addFollowOptions(command).action(
    cli.gracefulAction(async (invocation, options: FileOptions & FollowOptions & AuditOptions) => {
      const { cluster, formation } = await loadFormation(invocation, options);
      const active = await activeRun(invocation.client.get, cluster.name);
      if (!active) {
        const input = { cluster, formation, stages: formationStages, rollback: true };
        return launch(invocation, input, options, options);
      }
      const { handle, state } = active;
      requireFormation(cluster, state);
      const { by, reason, wait } = options;
      const reply = await handle.rollback({ by, reason });
      const message = acceptedText('rollback', reply);
      if (wait === true) {
        invocation.log(message);
        // `'log'` prints the events as progress messages instead of as the result of the command.
        return watchRun(invocation, handle, options, 'log', options);
      }
      const { workflowId, runId } = handle;
      invocation.data({ action: 'rollback', cluster: cluster.name, workflowId, runId, ...reply }, message);
      return exitCodes.done;
    }),
  );
}

function requireFormation(cluster: ClusterSpec, state: RunState): void {
  if ('formation' in state) return;
  const { kind, run } = state;
  throw new RollgateError(
    'CONTROL_REFUSED',
    `the run in progress on ${cluster.name} is ${kindName(kind)} "${run.name}", not a cluster formation`,
    `Check the run with "rollgate status ${cluster.name}". To roll it back, use "rollgate rollback ${cluster.name}".`,
  );
}

const descriptions: Readonly<Record<FormationStage, string>> = {
  init: "Initialize a cluster from the standalone node's data.\n\nThe new cluster replaces the standalone node.",
  serve: 'Start the original node as a single-member cluster.',
  expand: 'Add the nodes listed in spec.expand, one at a time.',
  'transfer-leader': 'Transfer leadership to the node in spec.leader.',
  'remove-member': 'Remove the members listed in spec.remove.',
};

/**
 * Creates one command per stage, and `run` for all stages. Each resumes from the progress recorded on the
 * nodes.
 */
const runFormationCommands = (cli: Cli): Command[] => [
  ...formationStages.map((stage) => runCommand(cli, stage, descriptions[stage], [stage])),
  runCommand(cli, 'run', 'Run all remaining stages of a cluster formation.', formationStages),
];

function runCommand(cli: Cli, name: string, description: string, stages: readonly FormationStage[]): Command {
  const command = formationCommand(name).description(description).addOption(planHashOption());
  return addFollowOptions(command).action(
    cli.gracefulAction(async (invocation, options: FileOptions & LaunchOptions) => {
      const { cluster, formation } = await loadFormation(invocation, options);
      return launch(invocation, { cluster, formation, stages }, options, options);
    }),
  );
}

function formationStatusCommand(cli: Cli): Command {
  return formationCommand('status')
    .description(
      'Show the progress of a cluster formation.\n\nThis command inspects the nodes, so it also works when no run is in progress.\n\nExit codes: 0 on success, 1 if the progress or the member list cannot be read, 5 if a step is waiting for approval.',
    )
    .action(
      cli.action(async (invocation, files: FileOptions) => {
        const { cluster, formation } = await loadFormation(invocation, files);
        const view = await invocation.client.inspectFormation(cluster, formation);
        const observedRun = await observeRun(invocation.client, cluster);
        const status = formationStatus({ cluster, formation, view, observedRun, files });
        invocation.data(status, formationFrame(status, invocation.paint));
        if (!isConclusive(status)) return exitCodes.failed;
        return status.run ? exitCodeOf(status.run) : exitCodes.done;
      }),
    );
}

/**
 * Reads the state of the active run. An error becomes `unknown`, so that the node status is still printed.
 */
async function observeRun(client: RollgateClient, cluster: ClusterSpec): Promise<ObservedRun> {
  try {
    const active = await activeRun(client.get, cluster.name);
    return known(active?.state);
  } catch (error) {
    if (!(error instanceof RollgateError)) throw error;
    return unknown(error.message);
  }
}
