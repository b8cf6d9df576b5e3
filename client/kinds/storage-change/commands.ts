import { Command } from 'commander';
import type { Cli, KindCommands } from '../../cli/cli.js';
import { addConfirmOptions } from '../../cli/options.js';

function changeStorageCommand(cli: Cli): Command {
  const command = new Command('change-storage')
    .description(
      'Move a running cluster to new storage, node by node.\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress.',
    )
    .argument('<file>', 'Cluster file')
    .option('--directory <path>', 'New data directory on each host; {node} is replaced with the node ID')
    .option('--checksums', 'Enable data checksums')
    .option('--engine <name>', 'Storage engine of a custom service, as named by its adapter')
    .option('--nodes <node...>', 'Nodes to change (default: all)')
    .option(
      '--feed-for <duration>',
      'How long to replicate live writes to the new storage before comparing it with the old storage a second time (default: 1m)',
    );
  return addConfirmOptions(command).action(
    cli.gracefulAction(async () => (await import('./actions.js')).changeStorage),
  );
}

export const storageCommands: KindCommands = {
  group: 'Cluster maintenance:',
  create: [changeStorageCommand],
  examples: {
    'change-storage': 'rollgate change-storage cluster.yaml --directory /srv/fast/orders --checksums',
  },
};
