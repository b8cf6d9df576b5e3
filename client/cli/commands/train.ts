import { Command, Option } from 'commander';
import { type ControlReply, RollgateError } from '../../../core/index.js';
import { aligned } from '../../../core/text.js';
import { objectionToTrain } from '../../../core/train/controls.js';
import { viewOfApproval, viewOfTrain } from '../../../core/train/view.js';
import { writeTrainReport } from '../../../worker/report/write-artifacts.js';
import { checkTrain, loadSpecs } from '../../spec/index.js';
import type { TrainAsker, TrainHandle } from '../../train/handle.js';
import type { TrainListing } from '../../train/list.js';
import { isYes } from '../asked-run.js';
import { type Cli, type Invocation, plain } from '../cli.js';
import { fileOption, parseCount, timeoutOption, byOption } from '../options.js';
import { exitCodes } from '../print-error.js';
import { frameOf } from '../run-frame.js';
import { exitCodeOfTrain, watchTrain } from '../train/watch.js';
import type { FollowOptions } from '../watch-run.js';

export function trainCommand(cli: Cli): Command {
  const train = new Command('train').description(
    'see and steer a release train; plan and start take its files',
  );
  const commands = [
    ...[status(cli), watch(cli), list(cli), report(cli)],
    ofTrain(cli, 'pause', 'start nothing, and hold the runs in progress before their next step'),
    ofTrain(cli, 'resume', 'end a halt or a pause; runs that a person has paused stay so'),
    approve(cli),
    ofCluster(cli, 'retry', 'give a cluster that has failed, was refused or skipped a new run'),
    ofCluster(cli, 'skip', 'go on without a cluster; the train then ends as incomplete'),
    update(cli),
    ofTrain(cli, 'abort', 'start nothing more, and end when the runs in progress have'),
  ];
  for (const command of commands) train.addCommand(command);
  return train;
}

interface Which {
  readonly runId?: string;
}

const named = (name: string, description: string): Command =>
  new Command(name).description(description).argument('<train>', 'name of the train');

const shown = (name: string, description: string): Command =>
  named(name, description).option('--run-id <id>', 'a former train of this name instead of the latest');

const asked = (command: Command, needsReason = false): Command =>
  command
    .addOption(new Option('--reason <text>', 'why; recorded in the train').makeOptionMandatory(needsReason))
    .addOption(byOption('train'));

const status = (cli: Cli): Command =>
  shown(
    'status',
    'show where a train stands and what it waits for (exit code 0 in progress or completed, 5 waiting for approval, else 1)',
  )
    .option('--all', 'list every cluster')
    .action(
      cli.action(async (run, name: string, { runId, all }: Which & { readonly all?: boolean }) => {
        const train = await (await run.client.getTrain(name, runId)).status();
        run.data(train, frameOf(viewOfTrain(train, { all }), run.paint));
        return exitCodeOfTrain(train);
      }),
    );

const watch = (cli: Cli): Command =>
  shown('watch', 'follow a train to its end, a line for each event')
    .addOption(timeoutOption())
    .option('--exit-on-approval', 'end with exit code 5 as soon as a wave waits for an approval')
    .action(
      cli.action(
        async (run, name: string, options: Which & FollowOptions) =>
          watchTrain(run, await run.client.getTrain(name, options.runId), options, 'data'),
        { ownsInterrupt: true },
      ),
    );

/** In Temporal all endings but the first are failures. */
const statusOf = ({ status: said, workflow }: TrainListing): string =>
  workflow === 'running' || ['completed', 'incomplete', 'aborted'].includes(said)
    ? said
    : `${workflow} while ${said}`;

const list = (cli: Cli): Command =>
  new Command('list')
    .description('list trains, newest first')
    .addOption(new Option('--limit <count>', 'at most this many').argParser(parseCount).default(50))
    .action(
      cli.action(async (run, options: { readonly limit: number }) => {
        const trains = await run.client.listTrains(options);
        const head = ['train', 'system', 'target', 'clusters', 'status', 'started', 'ended', 'id'];
        const rows = trains.map((t) => [
          t.name,
          t.system,
          t.to,
          String(t.clusters),
          statusOf(t),
          t.startedAt,
          t.endedAt ?? '',
          t.runId,
        ]);
        if (run.output === 'ndjson') for (const listed of trains) run.jsonLine(listed);
        else run.data(trains, aligned([head, ...rows]).join('\n'));
        return exitCodes.done;
      }),
    );

const report = (cli: Cli): Command =>
  shown('report', 'write report.html of a train, also of one in progress')
    .option('--out <directory>', 'it is written into a folder of the train below it', 'artifacts')
    .action(
      cli.action(async (run, name: string, { runId, out }: Which & { readonly out: string }) => {
        const written = await writeTrainReport(await (await run.client.getTrain(name, runId)).status(), out);
        run.data(written, written.files.join('\n'));
        return exitCodes.done;
      }),
    );

function accepted(run: Invocation, action: string, { name }: TrainHandle, reply: ControlReply): number {
  run.data({ action, train: name, ...reply }, `${action} accepted: ${reply.effect}`);
  return exitCodes.done;
}

const ofTrain = (cli: Cli, action: 'pause' | 'resume' | 'abort', description: string): Command =>
  asked(named(action, description)).action(
    cli.action(async (run, name: string, { by, reason }: TrainAsker) => {
      const handle = await run.client.getTrain(name);
      return accepted(run, action, handle, await handle[action]({ by, reason }));
    }),
  );

const ofCluster = (cli: Cli, action: 'skip' | 'retry', description: string): Command =>
  asked(
    named(action, description).argument('<cluster>', 'one without a run in progress'),
    action === 'skip',
  ).action(
    cli.action(async (run, name: string, cluster: string, { by, reason = '' }: TrainAsker) => {
      const handle = await run.client.getTrain(name);
      return accepted(run, action, handle, await handle[action]({ by, reason, cluster }));
    }),
  );

const update = (cli: Cli): Command =>
  asked(
    new Command('update')
      .description('give a train new windows, freezes, limits, waves and Cluster documents')
      .addOption(fileOption('file with the ReleaseTrain and all its Clusters').makeOptionMandatory())
      .option('--train <name>', 'which ReleaseTrain, where the files hold several'),
  ).action(
    cli.action(
      async (run, options: TrainAsker & { readonly file: readonly string[]; readonly train?: string }) => {
        const specs = checkTrain(await loadSpecs(options.file, run.plugins), options.train);
        const handle = await run.client.getTrain(specs.train.name);
        const { by, reason } = options;
        return accepted(run, 'update', handle, await handle.update({ ...specs, by, reason }));
      },
    ),
  );

interface ApproveOptions extends TrainAsker {
  readonly wave?: string;
  readonly planHash?: string;
}

const approve = (cli: Cli): Command =>
  asked(named('approve', 'let the wave that waits begin; without --plan-hash show what is approved, and ask'))
    .option('--wave <name>', 'the wave that is meant')
    .option('--plan-hash <hash>', 'the hash that was shown with what is approved')
    .action(
      cli.action(async (run, name: string, { by, reason, wave, planHash: given }: ApproveOptions) => {
        const handle = await run.client.getTrain(name);
        const planHash = given ?? (await agreedHash(run, handle, wave));
        if (planHash !== undefined)
          return accepted(run, 'approve', handle, await handle.approve({ by, reason, wave, planHash }));
        run.log('nothing was approved');
        return exitCodes.failed;
      }),
    );

/** Show what waits, and ask. @returns the hash of what was shown; `undefined`: the answer is no */
async function agreedHash(
  run: Invocation,
  handle: TrainHandle,
  wave: string | undefined,
): Promise<string | undefined> {
  const train = await handle.status();
  const { approval } = train.progress;
  const objection = objectionToTrain(train, 'approve', { wave, planHash: approval?.hash });
  if (objection !== undefined || !approval) {
    const remedy = `rollgate train status ${handle.name} shows what the train does and waits for.`;
    throw new RollgateError('CONTROL_REFUSED', `approve refused: ${objection ?? ''}`, remedy);
  }
  run.log(frameOf(viewOfApproval(train, approval), plain));
  if (run.context.ask)
    return isYes(await run.context.ask(`Let the wave ${approval.wave} begin? [y/N] `))
      ? approval.hash
      : undefined;
  throw new RollgateError(
    'USAGE',
    'approve needs --plan-hash where nobody can be asked: the input is no terminal',
    `Read what waits, then: rollgate train approve ${handle.name} --wave ${approval.wave} --plan-hash ${approval.hash}`,
  );
}
