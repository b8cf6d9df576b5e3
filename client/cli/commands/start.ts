import { Command } from 'commander';
import type { Cli } from '../cli.js';
import {
  addFollowOptions,
  fileOption,
  planHashOption,
  addPlanOptions,
  printSignedOption,
  selectorOption,
  addSelectors,
} from '../options.js';
import { addUpgradeOptions, targetOption } from '../../kinds/rolling-upgrade/commands.js';
import { startableKinds } from '../../../adapters/spec/selectors.js';
import { kindName } from '../../../adapters/spec/former-spellings.js';

export function startCommand(cli: Cli): Command {
  const command = new Command('start').description(
    'Start a run or release train without prompting.\n\nThe command returns as soon as the run has started. With --wait, it displays progress until the run finishes, and the exit code reflects the outcome.',
  );
  addDocumentOptions(command).addOption(planHashOption()).addOption(printSignedOption().conflicts('wait'));
  return addFollowOptions(command).action(
    cli.gracefulAction(async () => (await import('../actions/start.js')).start),
  );
}

export function planCommand(cli: Cli): Command {
  const command = new Command('plan').description(
    'Show the plan for a run or release train (dry run).\n\nWith a cluster file and --to, the plan is the one that "rollgate upgrade" would run. Otherwise, the files must define the operation. For a release train, --verbose lists every cluster.\n\nExit codes: 0 if the plan can run, 10 if there is nothing to do, 1 if the plan is refused.',
  );
  const selectors = ['migration', ...startableKinds.map((kind) => selectorOption(kind).attributeName())];
  command.addOption(targetOption().conflicts(selectors));
  return addDocumentOptions(addPlanOptions(addUpgradeOptions(command))).action(
    cli.action(async () => (await import('../actions/start.js')).plan),
  );
}

const addDocumentOptions = (command: Command): Command =>
  addSelectors(
    command
      .argument('[file...]', 'Files or directories, as for --file')
      .addOption(fileOption(`the Cluster documents and one of ${startableKinds.map(kindName).join(', ')}`)),
    startableKinds,
  );
