import { Command, Option } from 'commander';
import { type ControlReply, RollgateError } from '../../../core/index.js';
import { whyTrainRejects } from '../../../core/train/controls.js';
import type { Train } from '../../../core/train/state.js';
import { viewOfApproval, viewOfTrain } from '../../../core/train/view.js';
import { writeTrainReport } from '../../../report/write-artifacts.js';
import { checkTrain, loadSpecs } from '../../../spec/index.js';
import { hasCode } from '../../../temporal/errors.js';
import type { TrainAsker, TrainHandle } from '../../train/handle.js';
import type { TrainListing } from '../../train/list.js';
import { type Cli, type Invocation, plain } from '../cli.js';
import { confirm } from '../launch.js';
import { byOption, fileOption, type FollowOptions, parseCount, timeoutOption } from '../options.js';
import { exitCodes } from '../print-error.js';
import { renderView } from '../run-frame.js';
import { exitCodeOfTrain, watchTrain } from '../train/watch.js';
import { trainTarget } from '../../../core/train/operation.js';

/*
 * Implements `rollgate train`, which monitors and controls release trains. A release train upgrades many
 * clusters in waves, with one run per cluster. The train and its runs are separate Temporal workflows. An
 * operator can pause a train, and a train halts automatically if too many runs fail or a write is lost.
 */

export function trainCommand(cli: Cli): Command {
  const train = new Command('train').description(
    'Monitor and control a release train (fleet upgrade or maintenance).\n\nA release train upgrades or maintains many clusters in waves. To plan or start a train, pass its files to "rollgate plan" or "rollgate start".',
  );
  const queries = [statusCommand(cli), watchCommand(cli), listCommand(cli), reportCommand(cli)];
  const controls = [
    trainControl(cli, 'pause'),
    trainControl(cli, 'resume'),
    approveCommand(cli),
    clusterControl(cli, 'retry'),
    clusterControl(cli, 'skip'),
    updateCommand(cli),
    trainControl(cli, 'abort'),
  ];
  for (const command of [...queries, ...controls]) train.addCommand(command);
  return train;
}

const descriptions = {
  pause: 'Pause a release train.\n\nNo new runs start, and runs in progress pause before their next step.',
  resume:
    'Resume a paused or halted release train.\n\nRuns that an operator paused with "rollgate pause" remain paused.',
  retry:
    'Retry the run of one cluster.\n\nThe release train starts a new run for a cluster that failed, was skipped, or did not pass its preflight checks.',
  skip: 'Skip a cluster.\n\nThe release train continues with the other clusters and finishes with the status "incomplete".',
  abort: 'Stop a release train.\n\nNo new runs start. The train stops after the runs in progress finish.',
};

interface RunIdOption {
  readonly runId?: string;
}

const subcommand = (name: string, description: string): Command =>
  new Command(name).description(description).argument('<train>', 'Release train name');

const queryCommand = (name: string, description: string): Command =>
  subcommand(name, description).option(
    '--run-id <id>',
    'ID of an earlier train with this name (default: the latest train)',
  );

const addAuditOptions = (command: Command, needsReason = false): Command =>
  command
    .addOption(
      new Option('--reason <text>', 'Reason to record in the train history').makeOptionMandatory(needsReason),
    )
    .addOption(byOption('train'));

const statusCommand = (cli: Cli): Command =>
  queryCommand(
    'status',
    'Show the status of a release train.\n\nExit codes: 0 if the train is in progress or completed, 5 if a wave is waiting for approval, 1 if the train was aborted or is incomplete.',
  )
    .option('--all', 'List every cluster')
    .action(
      cli.action(
        async (invocation, name: string, { runId, all }: RunIdOption & { readonly all?: boolean }) => {
          const train = await (await invocation.client.getTrain(name, runId)).status();
          invocation.data(train, renderView(viewOfTrain(train, { all }), invocation.paint));
          return exitCodeOfTrain(train);
        },
      ),
    );

const watchCommand = (cli: Cli): Command =>
  queryCommand('watch', 'Watch a release train until it finishes.\n\nrollgate prints one line per event.')
    .addOption(timeoutOption())
    .option('--exit-on-approval', 'Exit with code 5 when a wave is waiting for approval')
    .action(
      cli.gracefulAction(async (invocation, name: string, options: RunIdOption & FollowOptions) =>
        watchTrain(invocation, await invocation.client.getTrain(name, options.runId), options, 'data'),
      ),
    );

/**
 * Returns the STATUS column. Temporal reports incomplete and aborted trains as failed, so the workflow status
 * appears only if the workflow is not running and the train has no final status.
 */
const statusOf = ({ status, workflow }: TrainListing): string =>
  workflow === 'running' || ['completed', 'incomplete', 'aborted'].includes(status)
    ? status
    : `${workflow} while ${status}`;

const listCommand = (cli: Cli): Command =>
  new Command('list')
    .description('List release trains, newest first.')
    .addOption(
      new Option('--limit <count>', 'Maximum number of trains to list').argParser(parseCount).default(50),
    )
    .action(
      cli.action(async (invocation, options: { readonly limit: number }) => {
        const head = ['TRAIN', 'SYSTEM', 'TARGET', 'CLUSTERS', 'STATUS', 'STARTED', 'FINISHED', 'ID'];
        invocation.table(await invocation.client.listTrains(options), head, (train) => {
          const { name, system, to, clusters, startedAt, endedAt, runId } = train;
          return [name, system, to, `${clusters}`, statusOf(train), startedAt, endedAt ?? '', runId];
        });
        return exitCodes.done;
      }),
    );

const reportCommand = (cli: Cli): Command =>
  queryCommand(
    'report',
    'Write the HTML report for a release train.\n\nThe train can be finished or still in progress.',
  )
    .option('--out <directory>', 'Output directory; each train has its own subdirectory', 'artifacts')
    .action(
      cli.action(async (invocation, name: string, { runId, out }: RunIdOption & { readonly out: string }) => {
        const train = await (await invocation.client.getTrain(name, runId)).status();
        const written = await writeTrainReport(train, out);
        invocation.data(written, written.files.join('\n'));
        return exitCodes.done;
      }),
    );

function printAccepted(
  invocation: Invocation,
  action: string,
  { name }: TrainHandle,
  reply: ControlReply,
): number {
  invocation.data({ action, train: name, ...reply }, `Accepted the ${action} request: ${reply.effect}`);
  return exitCodes.done;
}

const trainControl = (cli: Cli, action: 'pause' | 'resume' | 'abort'): Command =>
  addAuditOptions(subcommand(action, descriptions[action])).action(
    cli.action(async (invocation, name: string, { by, reason }: TrainAsker) => {
      const handle = await invocation.client.getTrain(name);
      return printAccepted(invocation, action, handle, await handle[action]({ by, reason }));
    }),
  );

const clusterControl = (cli: Cli, action: 'skip' | 'retry'): Command =>
  addAuditOptions(
    subcommand(action, descriptions[action]).argument(
      '<cluster>',
      'Cluster name; the cluster must not have a run in progress',
    ),
    action === 'skip',
  ).action(
    cli.action(async (invocation, name: string, cluster: string, { by, reason = '' }: TrainAsker) => {
      const handle = await invocation.client.getTrain(name);
      return printAccepted(invocation, action, handle, await handle[action]({ by, reason, cluster }));
    }),
  );

interface UpdateOptions extends TrainAsker {
  readonly file: readonly string[];
  readonly train?: string;
  readonly ignoreFinished?: boolean;
}

const updateCommand = (cli: Cli): Command =>
  addAuditOptions(
    new Command('update')
      .description(
        'Apply changed configuration to a release train.\n\nYou can change maintenance windows, change freezes, limits, waves and Cluster documents.',
      )
      .addOption(
        fileOption('the ReleaseTrain document and all of its Cluster documents').makeOptionMandatory(),
      )
      .option('--train <name>', 'Select a ReleaseTrain document by name')
      .option(
        '--ignore-finished',
        'Exit with code 0 if the train has finished or was aborted, and its target is unchanged',
      ),
  ).action(
    cli.action(async (invocation, options: UpdateOptions) => {
      const specs = checkTrain(await loadSpecs(options.file, invocation.plugins), options.train);
      const handle = await invocation.client.getTrain(specs.train.name);
      const { by, reason } = options;
      try {
        return printAccepted(invocation, 'update', handle, await handle.update({ ...specs, by, reason }));
      } catch (error) {
        if (!options.ignoreFinished || !hasCode(error, 'CONTROL_REFUSED')) throw error;
        const train = await handle.status();
        if (train.progress.endedAt === undefined && !train.wanted.aborted) throw error;
        return ignoreUpdate(invocation, train, trainTarget(specs.train));
      }
    }),
  );

/** Reports that a finished train was not updated. A new target is an error, because no train would apply it. */
function ignoreUpdate(invocation: Invocation, { spec, wanted }: Train, to: string): number {
  const ending = `${spec.name} ${wanted.aborted ? 'was aborted' : 'has finished'}`;
  if (to !== trainTarget(spec))
    throw new RollgateError(
      'CONTROL_REFUSED',
      `cannot change the target from ${trainTarget(spec)} to ${to}: release train ${ending}`,
      'Give the ReleaseTrain document a new name, and start it as a new train.',
    );
  invocation.data(
    { action: 'update', train: spec.name, ignored: true },
    `Release train ${ending}, so it was not updated.`,
  );
  return exitCodes.done;
}

interface ApproveOptions extends TrainAsker {
  readonly wave?: string;
  readonly planHash?: string;
}

const approveCommand = (cli: Cli): Command =>
  addAuditOptions(
    subcommand(
      'approve',
      'Approve the wave that is waiting for approval.\n\nWithout --plan-hash, rollgate shows the planned runs and prompts for confirmation.',
    ),
  )
    .option('--wave <name>', 'Name of the wave to approve')
    .option('--plan-hash <hash>', 'Plan hash that was displayed when you reviewed the runs in this wave')
    .action(
      cli.action(async (invocation, name: string, { by, reason, wave, planHash: given }: ApproveOptions) => {
        const handle = await invocation.client.getTrain(name);
        const planHash = given ?? (await confirmWave(invocation, handle, wave));
        if (planHash !== undefined) {
          const reply = await handle.approve({ by, reason, wave, planHash });
          return printAccepted(invocation, 'approve', handle, reply);
        }
        invocation.log('Canceled. The wave was not approved.');
        return exitCodes.failed;
      }),
    );

/**
 * Shows the pending wave and prompts for confirmation. Returns its plan hash, or undefined if the user
 * declines.
 */
async function confirmWave(
  invocation: Invocation,
  handle: TrainHandle,
  wave: string | undefined,
): Promise<string | undefined> {
  const train = await handle.status();
  const { approval } = train.progress;
  // Apply the workflow's validation locally, so that the user is not prompted for a request that would be
  // rejected.
  const objection = whyTrainRejects(train, 'approve', { wave, planHash: approval?.hash });
  if (objection !== undefined || !approval) {
    const remedy = `Check the release train with: rollgate train status ${handle.name}`;
    throw new RollgateError(
      'CONTROL_REFUSED',
      `the approve request was rejected: ${objection ?? ''}`,
      remedy,
    );
  }
  invocation.log(renderView(viewOfApproval(train, approval), plain));
  if (invocation.context.ask)
    return (await confirm(invocation, `Approve wave ${approval.wave}?`)) ? approval.hash : undefined;
  throw new RollgateError(
    'USAGE',
    '"train approve" requires --plan-hash when standard input is not a terminal',
    `Review the planned runs, then run: rollgate train approve ${handle.name} --wave ${approval.wave} --plan-hash ${approval.hash}`,
  );
}
