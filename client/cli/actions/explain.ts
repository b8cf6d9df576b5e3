import { RollgateError } from '../../../core/errors.js';
import { codes } from '../../codes/index.js';
import type { CodeExplanation } from '../../codes/explanation.js';
import type { LocalInvocation } from '../cli.js';
import { exitCodes } from '../print-error.js';

export function explain(invocation: LocalInvocation, term: string | undefined): Promise<number> {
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
    term === undefined ? matches.map(([code, { means }]) => `${code}: ${means}`) : matches.map(formatEntry);
  invocation.data(
    matches.map(([code, entry]) => ({ code, ...entry })),
    text.join(term === undefined ? '\n' : '\n\n'),
  );
  return Promise.resolve(exitCodes.done);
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
