import { RollgateError } from '../../../core/index.js';
import {
  kindName,
  type MajorUpgradeSelection,
  selectedMajorUpgrade,
} from '../../../adapters/spec/former-spellings.js';
import { type Specs, checkTrain, loadSpecs } from '../../../adapters/spec/index.js';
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
import { type Requestable, startableKinds, selectors } from '../../../adapters/spec/selectors.js';
import { selectorOption } from '../options.js';
import { originalKinds } from '../../../core/kinds/registry.js';
import { selectOperation, kindsByName } from '../../../adapters/spec/choose.js';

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
  const names: Record<string, unknown> = { ...flags, majorUpgrade: selectedMajorUpgrade(flags) };
  const nameFor = (kind: Requestable) => names[selectorOption(kind).attributeName()] as string | undefined;
  const precedence = ['Pipeline', ...originalKinds, ...startableKinds] as Requestable[];
  const kind = precedence.find((candidate) => nameFor(candidate) !== undefined) ?? impliedKind(specs);
  return kind === 'ReleaseTrain'
    ? checkTrain(specs, nameFor(kind))
    : selectOperation(specs, kind, nameFor(kind));
}

function impliedKind(specs: Specs): Requestable {
  if (specs.pipelines.size > 0 && specs.trains.size === 0) return 'Pipeline';
  const present = startableKinds.filter((kind) => kindsByName(specs, kind).size > 0);
  if (present.length <= 1) return present[0] ?? 'RollingUpgrade';
  const isOriginal = present.every((kind) => originalKinds.some((original) => original === kind));
  if (isOriginal && present.includes('StorageMigration')) return 'StorageMigration';
  throw new RollgateError(
    'USAGE',
    `the input files contain more than one operation: ${present.map((kind) => `a ${kindName(kind)}`).join(' and ')}`,
    `Select one operation with ${present.map((kind) => selectors[kind]).join(' or ')}${specs.trains.size === 0 ? ', or define a Pipeline that runs them as stages' : ''}.`,
  );
}
