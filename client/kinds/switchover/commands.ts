import type { Cli, KindCommands } from '../../cli/cli.js';
import { Command } from 'commander';
import { addConfirmOptions } from '../../cli/options.js';

function switchoverCommand(cli: Cli): Command {
  const command = new Command('switchover')
    .description(
      'Transfer the primary role to another node.\n\nrollgate shows the plan, prompts for confirmation, starts the run and displays its progress. The exit code is 10 if the primary does not need to change.',
    )
    .argument('<file>', 'Cluster file')
    .option('--to <node>', 'Node to promote (default: any replica that is in sync)')
    .option('--from <node>', 'Switch over only if this node is a primary');
  return addConfirmOptions(command).action(
    cli.gracefulAction(async () => (await import('./actions.js')).startSwitchover),
  );
}

export const switchoverCommands: KindCommands = {
  group: 'Cluster maintenance:',
  create: [switchoverCommand],
  examples: { switchover: 'rollgate switchover cluster.yaml --to pg-2' },
};
