import { Command } from 'commander';
import { type Plan, RollgateError } from '../../../core/index.js';
import { describePipelinePlan, describePlan } from '../../../core/plan/describe.js';
import type { RunHandle } from '../../run-handle.js';
import { documentKinds } from '../../spec/document-kinds.js';
import type { Specs } from '../../spec/index.js';
import {
  checkGrowth,
  checkMigration,
  checkPipeline,
  checkStorageChange,
  checkSwitch,
  checkTarget,
  checkTrain,
  loadSpecs,
} from '../../spec/index.js';
import type { Cli, Invocation } from '../cli.js';
import { fileOption } from '../options.js';
import { exitCodeOfPlan, exitCodes } from '../print-error.js';
import { frameOf } from '../run-frame.js';
import { viewOfTrainPlan } from '../train/plan-view.js';
import { tellTrainStarted } from '../train/watch.js';
import { addFollowOptions, type FollowOptions, planHashOption, tellStarted } from '../watch-run.js';

interface StartOptions extends FollowOptions, NamedRun {
  readonly file: readonly string[];
  readonly planHash?: string;
}

export function startCommand(cli: Cli): Command {
  const command = new Command('start').description(
    'start a run or a release train; with --wait follow it and exit with its outcome',
  );
  return addFollowOptions(addDocumentOptions(command).addOption(planHashOption())).action(
    cli.action(
      async (run, options: StartOptions) => {
        const specs = await loadSpecs(options.file, run.plugins);
        const expectPlan = options.planHash;
        const kind = kindOfRun(specs, options);
        if (kind !== 'train') return tellStarted(run, await begin(kind), options);
        if (expectPlan !== undefined) {
          const remedy =
            'Leave it out; a wave with approval: true is planned, and waits for a person with its hash.';
          throw new RollgateError(
            'USAGE',
            'a train has no --plan-hash: its clusters are planned when their turn comes',
            remedy,
          );
        }
        return tellTrainStarted(run, await run.client.startTrain(checkTrain(specs, options.train)), options);

        function begin(of: Exclude<typeof kind, 'train'>): Promise<RunHandle> {
          switch (of) {
            case 'pipeline':
              return run.client.startPipeline({ ...checkPipeline(specs, options.pipeline), expectPlan });
            case 'migration':
              return run.client.startMigration({ ...checkMigration(specs, options.migration), expectPlan });
            case 'growth':
              return run.client.startGrowth({ ...checkGrowth(specs, options.growth), expectPlan });
            case 'storageChange':
              return run.client.startStorageChange({
                ...checkStorageChange(specs, options.storageChange),
                expectPlan,
              });
            case 'switch':
              return run.client.startSwitch({ ...checkSwitch(specs, options.switch), expectPlan });
            case 'upgrade':
              return run.client.start({ ...checkTarget(specs, options.upgrade), expectPlan });
          }
        }
      },
      { ownsInterrupt: true },
    ),
  );
}

interface PlanOptions extends NamedRun {
  readonly file: readonly string[];
}

export function planCommand(cli: Cli): Command {
  const command = new Command('plan').description(
    'say what a run or a release train would do; reads only (exit code 0 possible, 10 already done, 1 refused)',
  );
  return addDocumentOptions(command).action(
    cli.action(async (run, options: PlanOptions) => {
      const specs = await loadSpecs(options.file, run.plugins);
      const kind = kindOfRun(specs, options);
      if (kind === 'train') {
        const plan = await run.client.planTrain(checkTrain(specs, options.train));
        run.data(plan, frameOf(viewOfTrainPlan(plan), run.paint));
        return exitCodeOfPlan(plan);
      }
      if (kind === 'pipeline') {
        const plan = await run.client.planPipeline(checkPipeline(specs, options.pipeline));
        run.data(plan, describePipelinePlan(plan));
        return exitCodeOfPlan(plan);
      }
      const plan = await planOf(kind);
      run.data(plan, describePlan(plan));
      return exitCodeOfPlan(plan);

      function planOf(of: Exclude<typeof kind, 'pipeline' | 'train'>): Promise<Plan> {
        switch (of) {
          case 'migration':
            return run.client.planMigration(checkMigration(specs, options.migration));
          case 'growth':
            return run.client.planGrowth(checkGrowth(specs, options.growth));
          case 'storageChange':
            return run.client.planStorageChange(checkStorageChange(specs, options.storageChange));
          case 'switch':
            return run.client.planSwitch(checkSwitch(specs, options.switch));
          case 'upgrade':
            return planUpgrade(run, specs, options.upgrade);
        }
      }
    }),
  );
}

async function planUpgrade(run: Invocation, specs: Specs, name: string | undefined): Promise<Plan> {
  const { cluster, upgrade } = checkTarget(specs, name);
  return run.client.plan(cluster, upgrade);
}

export function migrateCommand(cli: Cli): Command {
  const discard = new Command('discard')
    .description('remove what a migration has left that no run goes on with, from both sides')
    .addOption(fileOption('file with the two Clusters and the StorageMigration').makeOptionMandatory())
    .option('--migration <name>', 'which StorageMigration, where the files hold several')
    .action(
      cli.action(async (run, options: { file: readonly string[]; migration?: string }) => {
        const input = checkMigration(await loadSpecs(options.file, run.plugins), options.migration);
        const open = await run.client.discardMigration(input);
        const { cluster, destination } = input;
        const closed = open.source.kind === 'known' && !open.source.value;
        run.data(
          { cluster: cluster.name, destination: destination.name, discarded: true, open },
          `nothing of a migration is left on ${cluster.name} and ${destination.name}${closed ? `; ${cluster.name} is closed: no role but rollgate's may log in there` : ''}`,
        );
        return exitCodes.done;
      }),
    );
  return new Command('migrate')
    .description('clean up after a major version upgrade of PostgreSQL (StorageMigration)')
    .addCommand(discard);
}

/** What a user may name where the files hold several documents that can be run. */
interface NamedRun {
  readonly upgrade?: string;
  readonly pipeline?: string;
  readonly migration?: string;
  readonly switch?: string;
  readonly growth?: string;
  readonly storageChange?: string;
  readonly train?: string;
}

const addDocumentOptions = (command: Command): Command =>
  command
    .addOption(
      fileOption(
        'file with the Cluster and the RollingUpgrade, VersionSwitch, ClusterGrowth, StorageChange, StorageMigration, Pipeline or ReleaseTrain',
      ).makeOptionMandatory(),
    )
    .option('--upgrade <name>', 'which RollingUpgrade, where the files hold several')
    .option('--switch <name>', 'which VersionSwitch, where the files hold several')
    .option('--growth <name>', 'which ClusterGrowth, where the files hold several')
    .option('--storage-change <name>', 'which StorageChange, where the files hold several')
    .option('--migration <name>', 'which StorageMigration, where the files hold several')
    .option('--pipeline <name>', 'which Pipeline, where the files hold several')
    .option('--train <name>', 'which ReleaseTrain, where the files hold several');

/**
 * What the files are about: what is named; otherwise a pipeline, whose stages the others are; otherwise a migration, a
 * version switch or an upgrade.
 * @throws USAGE where an upgrade and a version switch are in the files, and none is named
 */
function kindOfRun(specs: Specs, named: NamedRun): keyof NamedRun {
  if (named.pipeline !== undefined) return 'pipeline';
  if (named.migration !== undefined) return 'migration';
  if (named.switch !== undefined) return 'switch';
  if (named.upgrade !== undefined) return 'upgrade';
  if (named.growth !== undefined) return 'growth';
  if (named.storageChange !== undefined) return 'storageChange';
  if (named.train !== undefined) return 'train';
  if (specs.growths.size + specs.storageChanges.size + specs.trains.size > 0) return onlyKind(specs);
  if (specs.pipelines.size > 0) return 'pipeline';
  if (specs.migrations.size > 0) return 'migration';
  if (specs.switches.size === 0) return 'upgrade';
  if (specs.upgrades.size === 0) return 'switch';
  throw new RollgateError(
    'USAGE',
    'the files hold a RollingUpgrade and a VersionSwitch',
    'Name the one to run with --upgrade or --switch; or write a Pipeline that has both as its stages.',
  );
}

/** A growth, a change of storage and a train are no stages of anything, so no other document can be meant to hold them. @throws USAGE */
function onlyKind(specs: Specs): 'growth' | 'storageChange' | 'train' {
  const held = Object.entries(documentKinds).filter(
    ([, { kept }]) => kept !== 'clusters' && kept !== 'formations' && specs[kept].size > 0,
  );
  if (held.length === 1)
    return specs.trains.size > 0 ? 'train' : specs.growths.size > 0 ? 'growth' : 'storageChange';
  throw new RollgateError(
    'USAGE',
    `the files hold ${held.map(([kind]) => `a ${kind}`).join(' and ')}`,
    `Name the one to run with ${held.map(([, { option }]) => option).join(' or ')}.`,
  );
}
