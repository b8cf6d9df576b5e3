/** A call of pgBackRest. Its options are environment variables, because a command ignores those that do not apply to it. */
export interface Invocation {
  readonly executable: string;
  readonly env: Readonly<Record<string, string>>;
}

/** pgBackRest stores the WAL of each system identifier separately, and rejects WAL of an unknown one. */
export const isPgBackRest = (command: string): boolean =>
  /\bpgbackrest\s.*\barchive-(push|get)\b/.test(command);

export const variableOf = (option: string): string =>
  `PGBACKREST_${option.toUpperCase().replaceAll('-', '_')}`;

const wordPattern = /\d?[<>;&|()]+|(?:'[^']*'|"[^"]*"|\\.|[^\s<>;&|()'"\\])+/g;
const unquoted = (word: string): string => word.replace(/'([^']*)'|"([^"]*)"|\\(.)/g, '$1$2$3');
const expands = (word: string): boolean => /[$`]/.test(word.replace(/'[^']*'/g, ''));

/** Extracts the call from an `archive_command`, without the values that only a shell could expand. */
export function parseArchiveCommand(command: string): Invocation {
  const words = [...command.replaceAll('%%', '%').matchAll(wordPattern)].map(([word]) =>
    expands(word) ? '$' : unquoted(word),
  );
  const push = words.indexOf('archive-push');
  const start = words.findIndex(
    (word, i) =>
      i < push && /^([^=]*\/)?pgbackrest$/.test(word) && /^(--|archive-push$|\$)/.test(words[i + 1] ?? ''),
  );
  const executable = words[start];
  const env: Record<string, string> = {};
  if (executable === undefined) return { executable: 'pgbackrest', env };
  for (const word of words.slice(0, start)) {
    const [, name, value = ''] = /^([A-Z_][A-Z0-9_]*)=(.*)/s.exec(word) ?? [];
    if (name !== undefined) env[name] = value;
  }
  const args = words.slice(start + 1);
  for (const [i, word] of args.entries()) {
    if (/^\d?[<>;&|()]/.test(word)) break;
    const [, negation, name, value] = /^--(no-)?([a-z0-9-]+)(?:=(.*))?$/s.exec(word) ?? [];
    const next = args[i + 1] ?? '--';
    const separate = /^(--|archive-push$|\d?[<>;&|()])|%[pf]/.test(next) ? 'y' : next;
    if (name !== undefined && (value ?? separate) !== '$')
      env[variableOf(name)] = negation ? 'n' : (value ?? separate);
  }
  return { executable, env };
}
