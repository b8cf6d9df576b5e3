import { Command } from 'commander';
import type { Cli } from '../cli.js';
import { byOption, fileOption, printSignedOption } from '../options.js';

export function rescheduleCommand(cli: Cli): Command {
  return new Command('reschedule')
    .description(
      "Update a run's maintenance windows and change freezes.\n\nEdit the configuration files first. This command applies their schedule to the run in progress.",
    )
    .argument('<cluster>', 'Cluster name or workflow ID')
    .addOption(fileOption('the Cluster document and the document that defines the run').makeOptionMandatory())
    .option('--reason <text>', 'Reason to record in the run history')
    .addOption(byOption())
    .addOption(printSignedOption())
    .action(cli.action(async () => (await import('../actions/reschedule.js')).reschedule));
}
