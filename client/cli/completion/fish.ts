import type { Candidates, CompletedCommand } from './commands.js';

/**
 * `__rollgate_at` matches a pattern against `COMMAND:INDEX`, where the index is that of the operand at the
 * cursor.
 */
export function fishScript(commands: readonly CompletedCommand[]): string {
  const optionsWithValue = commands.flatMap(({ path, options }) =>
    options.flatMap(({ flags, value }) =>
      value === undefined ? [] : flags.map((flag) => `${path}:${flag}`),
    ),
  );
  return `function __rollgate_at --argument-names pattern
  set -l command rollgate
  set -l index 0
  set -l words (commandline -opc)
  while set -e words[1]; and set -q words[1]
    if contains -- "$command:$words[1]" $__rollgate_options_with_value
      set -e words[1]
    else if contains -- "$command $words[1]" $__rollgate_commands
      set command "$command $words[1]"
    else if not string match -q -- '-*' $words[1]
      set index (math $index + 1)
    end
  end
  string match -q -- $pattern "$command:$index"
end

set -g __rollgate_commands ${commands.map(({ path }) => quote(path)).join(' ')}
set -g __rollgate_options_with_value ${optionsWithValue.map(quote).join(' ')}

complete -c rollgate -f
${commands.flatMap(rulesOf).join('\n')}`;
}

function rulesOf({ path, subcommands, options, operands }: CompletedCommand): string[] {
  const at = (index: number | '*'): string => `complete -c rollgate -n '__rollgate_at "${path}:${index}"'`;
  return [
    ...subcommands.map(({ name, summary }) => `${at(0)} -a ${name} -d ${quote(summary)}`),
    ...options.map(({ flags, summary, value }) => {
      const names = flags.map((flag) => flag.replace(/^--?/, (dashes) => (dashes === '-' ? '-s ' : '-l ')));
      return `${at('*')} ${names.join(' ')} -d ${quote(summary)}${value === undefined ? '' : ` -r ${sourceOf(value)}`}`;
    }),
    ...operands.map(({ value, variadic }, index) => `${at(variadic ? '*' : index)} ${sourceOf(value)}`),
  ];
}

function sourceOf(value: Candidates): string {
  if (value === 'files') return '-F';
  return `-f -a ${quote(value === 'directories' ? '(__fish_complete_directories)' : value.join(' '))}`;
}

const quote = (text: string): string => `'${text.replace(/['\\]/g, '\\$&')}'`;
