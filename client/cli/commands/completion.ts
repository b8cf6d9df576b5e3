import { Argument, Command } from 'commander';
import type { Cli } from '../cli.js';
import { bashScript } from '../completion/bash.js';
import { listCommands } from '../completion/commands.js';
import { fishScript } from '../completion/fish.js';
import { zshScript } from '../completion/zsh.js';
import { exitCodes } from '../print-error.js';

const generators = { bash: bashScript, zsh: zshScript, fish: fishScript };

export function completionCommand(cli: Cli): Command {
  const command = new Command('completion');
  return command
    .description(
      'Print a shell completion script.\n\nThe script completes commands, options, their choices and file names without running rollgate. Generate it again after you upgrade rollgate.',
    )
    .addArgument(new Argument('<shell>', 'Shell that loads the script').choices(Object.keys(generators)))
    .action(
      cli.localAction(() => (invocation, shell: keyof typeof generators) => {
        const script = generators[shell](listCommands(command.parent ?? command));
        invocation.data({ shell, script }, script);
        return Promise.resolve(exitCodes.done);
      }),
    );
}
