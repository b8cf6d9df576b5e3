import { RollgateError } from '../../../core/errors.js';
import { codes } from '../../codes/index.js';
import { type CodeExplanation, risksOf } from '../../codes/explanation.js';
import type { LocalInvocation } from '../cli.js';
import { exitCodes } from '../print-error.js';

type Match = CodeExplanation & { readonly code: string; readonly risks: readonly string[] };

export function explain(invocation: LocalInvocation, term: string | undefined): Promise<number> {
  const catalogName = term?.replace(/\/.+/, '/NAME');
  const matches = Object.entries<CodeExplanation>(codes).flatMap(([code, entry]) => {
    const risks = risksOf(entry);
    if (term === undefined || code === term.toUpperCase()) return { code, ...entry, risks };
    return risks.some((risk) => risk === catalogName) ? { code, ...entry, risks: [term] } : [];
  });
  if (matches.length === 0) {
    throw new RollgateError(
      'USAGE',
      `unknown error code or risk name "${term ?? ''}"`,
      'Run "rollgate explain" to list all built-in codes. Adapters and plugins can define additional codes.',
    );
  }
  const text =
    term === undefined ? matches.map(({ code, means }) => `${code}: ${means}`) : matches.map(formatEntry);
  invocation.data(
    // The released JSON output has a single name in `accept`.
    matches.map((match) => ({ ...match, accept: match.risks[0] })),
    text.join(term === undefined ? '\n' : '\n\n'),
  );
  return Promise.resolve(exitCodes.done);
}

const formatEntry = ({ code, means, help, risks, see }: Match): string =>
  [
    `${code}: ${means}`,
    `  Fix: ${help}`,
    ...(risks.length === 0
      ? []
      : [
          `  To acknowledge this risk, pass --accept ${risks.join(' or --accept ')}, or add the name to spec.accept.`,
        ]),
    ...(see === undefined ? [] : [`  See: ${see}`]),
  ].join('\n');
