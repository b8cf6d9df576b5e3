import { Command, Option } from 'commander';
import type { Cli, KindCommands } from '../../cli/cli.js';
import { addInPlaceOptions } from '../in-place-upgrade/commands.js';
import { addConfirmOptions } from '../../cli/options.js';

function upgradeCommand(cli: Cli): Command {
  const command = new Command('upgrade')
    .description(
      'Upgrade a cluster one node at a time (rolling upgrade).\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress. For a PostgreSQL major upgrade, add --method pg-upgrade (in place) or use "rollgate major upgrade" (blue/green).',
    )
    .argument('<file>', 'Cluster file')
    .addOption(targetOption().makeOptionMandatory());
  return addConfirmOptions(addUpgradeOptions(command)).action(
    cli.gracefulAction(async () => (await import('./actions.js')).upgrade),
  );
}

export const targetOption = (): Option =>
  new Option(
    '--to <version>',
    'Target version, such as 17.10, or "latest" for the newest minor release that every node can install',
  );

export const addUpgradeOptions = (command: Command): Command =>
  addInPlaceOptions(command)
    .option(
      '--downgrade',
      'Allow a target version older than the running version, if the system supports the downgrade',
    )
    .option(
      '--restart',
      'Restart every node again at the end, to verify that it starts from its on-disk state',
    );

export const upgradeCommands: KindCommands = {
  group: 'Upgrades:',
  create: [upgradeCommand],
  examples: { upgrade: 'rollgate upgrade cluster.yaml --to 17.10' },
};
