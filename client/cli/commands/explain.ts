import { Command } from 'commander';
import { RollgateError } from '../../../core/index.js';
import { codes } from '../../codes/index.js';
import type { CodeExplanation } from '../../codes/explanation.js';
import type { Cli } from '../cli.js';
import { exitCodes } from '../print-error.js';

/** Creates `rollgate explain`, which prints entries from the error code reference in `client/codes`. */
export function explainCommand(cli: Cli): Command {
  return new Command('explain')
    .description(
      'Explain an error code and how to fix the problem.\n\nWithout an argument, this command lists the codes of all errors and failed checks.',
    )
    .argument('[code]', 'Error code, such as GATE_HELD, or a risk name used with --accept')
    .action(
      cli.action((invocation, term: string | undefined) => {
        const matches = Object.entries(codes).filter(
          ([code, { accept }]) => term === undefined || code === term.toUpperCase() || accept === term,
        );
        if (matches.length === 0) {
          throw new RollgateError(
            'USAGE',
            `unknown error code or risk name "${term ?? ''}"`,
            'Run "rollgate explain" to list all built-in codes. Adapters and plugins can define additional codes.',
          );
        }
        const text =
          term === undefined
            ? matches.map(([code, { means }]) => `${code}: ${means}`)
            : matches.map(formatEntry);
        invocation.data(
          matches.map(([code, entry]) => ({ code, ...entry })),
          text.join(term === undefined ? '\n' : '\n\n'),
        );
        return Promise.resolve(exitCodes.done);
      }),
    );
}

const formatEntry = ([code, { means, help, accept, see }]: [string, CodeExplanation]): string =>
  [
    `${code}: ${means}`,
    `  Fix: ${help}`,
    ...(accept === undefined
      ? []
      : [`  To acknowledge this risk, pass --accept ${accept} or add the name to spec.accept.`]),
    ...(see === undefined ? [] : [`  See: ${see}`]),
  ].join('\n');
