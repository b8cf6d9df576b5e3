import { Command } from 'commander';
import type { Cli } from '../cli.js';

export function explainCommand(cli: Cli): Command {
  return new Command('explain')
    .description(
      'Explain an error code and how to fix the problem.\n\nWithout an argument, this command lists the codes of all errors and failed checks.',
    )
    .argument('[code]', 'Error code, such as GATE_HELD, or a risk name used with --accept')
    .action(cli.localAction(async () => (await import('../actions/explain.js')).explain));
}
