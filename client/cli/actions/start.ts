import { RollgateError } from '../../../core/index.js';
import { documentKinds } from '../../../adapters/spec/document-kinds.js';
import {
  kindName,
  type MajorUpgradeSelection,
  selectedMajorUpgrade,
} from '../../../adapters/spec/former-spellings.js';
import {
  type Specs,
  checkGrowth,
  checkMajorUpgrade,
  checkPipeline,
  checkStorageChange,
  checkMaintenance,
  checkSwitch,
  checkTarget,
  checkTrain,
  loadSpecs,
} from '../../../adapters/spec/index.js';
import type { TrainSpecs } from '../../../adapters/spec/train-problems.js';
import type { Invocation } from '../cli.js';
import { launch, type Launchable, type LaunchOptions, printPlan } from '../launch.js';
import { exitCodeOfPlan } from '../print-error.js';
import { renderView } from '../run-frame.js';
import { viewOfTrainPlan } from '../train/plan-view.js';
import { reportTrainStarted } from '../train/watch.js';
import { printSigned, type PrintSignedOptions } from '../print-signed.js';
import { signStart } from '../../signing.js';
import { planUpgrade, type UpgradeOptions } from '../../kinds/rolling-upgrade/actions.js';
import { requireNoInPlaceFlags } from '../../kinds/in-place-upgrade/actions.js';

export async function start(
  invocation: Invocation,
  files: readonly string[],
  options: DocumentSelection & LaunchOptions & PrintSignedOptions,
): Promise<number> {
  const input = await selectInput(invocation, allFiles(files, options), options);
  if (options.printSigned === true) {
    if ('train' in input)
      throw new RollgateError(
        'USAGE',
        'the start of a release train cannot be signed',
        'Omit --print-signed.',
      );
    return printSigned(invocation, async (key) => ({
      starter: await signStart(input, key),
      expectPlan: options.planHash,
    }));
  }
  if (!('train' in input)) return launch(invocation, input, options);
  if (options.planHash !== undefined) {
    const remedy =
      'Omit --plan-hash. To review the plans for a wave before it starts, set "approval: true" on the wave.';
    throw new RollgateError(
      'USAGE',
      '--plan-hash cannot be used to start a release train, because its clusters are planned as the train progresses',
      remedy,
    );
  }
  return reportTrainStarted(invocation, await invocation.client.startTrain(input), options);
}

export async function plan(
  invocation: Invocation,
  paths: readonly string[],
  options: DocumentSelection & Partial<UpgradeOptions>,
): Promise<number> {
  const { to, verbose } = options;
  const files = allFiles(paths, options);
  if (to !== undefined)
    return exitCodeOfPlan(await planUpgrade(invocation, onlyFile(files), { ...options, to }));
  requireNoInPlaceFlags(options);
  if (options.accept ?? options.approveBefore ?? options.downgrade ?? options.restart) {
    throw new RollgateError(
      'USAGE',
      '--accept, --approve-before, --downgrade and --restart require --to',
      'Add --to with the target version, or put these settings in the document that defines the operation.',
    );
  }
  const input = await selectInput(invocation, files, options);
  if (!('train' in input)) return printPlan(invocation, input, verbose);
  const plan = await invocation.client.planTrain(input);
  invocation.data(plan, renderView(viewOfTrainPlan(plan, { verbose }), invocation.paint));
  return exitCodeOfPlan(plan);
}

function allFiles(positional: readonly string[], { file = [] }: DocumentSelection): readonly string[] {
  if (positional.length + file.length > 0) return [...positional, ...file];
  throw new RollgateError(
    'USAGE',
    'no input file was specified',
    'Pass the files before the options, or with -f.',
  );
}

function onlyFile([file, ...others]: readonly string[]): string {
  if (file !== undefined && others.length === 0) return file;
  throw new RollgateError(
    'USAGE',
    `--to takes one cluster file, but ${others.length + 1} files were specified`,
    'Pass only the cluster file, or omit --to to plan the operation that the files define.',
  );
}

interface DocumentSelection extends MajorUpgradeSelection {
  readonly file?: readonly string[];
  readonly upgrade?: string;
  readonly pipeline?: string;
  readonly switch?: string;
  readonly growth?: string;
  readonly storageChange?: string;
  readonly maintenance?: string;
  readonly train?: string;
}

/**
 * Without a flag, a Pipeline takes precedence, because the other documents can be its stages.
 * @throws `USAGE` if the selection is ambiguous.
 */
async function selectInput(
  invocation: Invocation,
  files: readonly string[],
  flags: DocumentSelection,
): Promise<Launchable | TrainSpecs> {
  const specs = await loadSpecs(files, invocation.plugins);
  const majorUpgrade = selectedMajorUpgrade(flags);
  if (flags.pipeline !== undefined) return checkPipeline(specs, flags.pipeline);
  if (majorUpgrade !== undefined) return checkMajorUpgrade(specs, majorUpgrade);
  if (flags.switch !== undefined) return checkSwitch(specs, flags.switch);
  if (flags.upgrade !== undefined) return checkTarget(specs, flags.upgrade);
  if (flags.growth !== undefined) return checkGrowth(specs, flags.growth);
  if (flags.storageChange !== undefined) return checkStorageChange(specs, flags.storageChange);
  if (flags.maintenance !== undefined) return checkMaintenance(specs, flags.maintenance);
  if (flags.train !== undefined) return checkTrain(specs, flags.train);
  if (specs.pipelines.size > 0 && specs.trains.size === 0) return checkPipeline(specs);
  if (specs.growths.size + specs.storageChanges.size + specs.maintenances.size + specs.trains.size > 0)
    requireSingleKind(specs);
  if (specs.trains.size > 0) return checkTrain(specs);
  if (specs.growths.size > 0) return checkGrowth(specs);
  if (specs.storageChanges.size > 0) return checkStorageChange(specs);
  if (specs.maintenances.size > 0) return checkMaintenance(specs);
  // docs/reference/files.md guarantees that a MajorUpgrade takes precedence over a RollingUpgrade.
  if (specs.migrations.size + specs.inPlaceUpgrades.size > 0) return checkMajorUpgrade(specs);
  if (specs.switches.size === 0) return checkTarget(specs);
  if (specs.upgrades.size === 0) return checkSwitch(specs);
  throw new RollgateError(
    'USAGE',
    'the input files contain more than one operation: a RollingUpgrade and a VersionSwitch',
    'Select one operation with --upgrade or --switch, or define a Pipeline that runs both as stages.',
  );
}

/**
 * Throws `USAGE` unless the files define exactly one kind of operation. ClusterFormation documents do not
 * count, because only `rollgate form` runs them.
 */
function requireSingleKind(specs: Specs): void {
  const present = Object.entries(documentKinds).filter(
    ([, { collection }]) =>
      collection !== 'clusters' && collection !== 'formations' && specs[collection].size > 0,
  );
  if (present.length === 1) return;
  throw new RollgateError(
    'USAGE',
    `the input files contain more than one operation: ${present.map(([kind]) => `a ${kindName(kind)}`).join(' and ')}`,
    `Select one operation with ${present.map(([, { option }]) => option).join(' or ')}.`,
  );
}
