import type { Candidates, CompletedCommand, CompletedOption } from './commands.js';

/** Generates the completion script for zsh, which can be sourced or saved as `_rollgate` in `fpath`. */
export const zshScript = (commands: readonly CompletedCommand[]): string => `#compdef rollgate

_rollgate_command() {
  local curcontext=$curcontext state state_descr line result=1
  local -a subcommands
  local -A opt_args
  case $1 in
${commands.map(caseOf).join('\n')}
  esac
  case $state in
    name) _describe command subcommands && result=0 ;;
    rest) _rollgate_command "$1 $words[1]" && result=0 ;;
  esac
  return result
}

_rollgate() { _rollgate_command rollgate }

if [[ $funcstack[1] == _rollgate ]]; then _rollgate; else compdef _rollgate rollgate; fi`;

function caseOf({ path, subcommands, options, operands }: CompletedCommand): string {
  const operandSpecs =
    subcommands.length > 0
      ? ['(-): :->name', '(-)*:: :->rest']
      : operands.map(({ value, variadic }) => `${variadic ? '*' : ''}:argument:${actionOf(value)}`);
  const specs = [...options.flatMap(optionSpecs), ...operandSpecs];
  return `    ${quote(path)})
      subcommands=(${subcommands.map(({ name, summary }) => quote(`${name}:${summary}`)).join(' ')})
      _arguments -C ${specs.map(quote).join(' \\\n        ')} && result=0 ;;`;
}

/** The prefix `*` makes an option repeatable, as `--file` requires. */
function optionSpecs({ flags, summary, value }: CompletedOption): string[] {
  const description = `[${summary.replace(/[\\[\]:]/g, '\\$&')}]`;
  return flags.map((flag) => {
    if (value === undefined) return `${flag}${description}`;
    return `*${flag}${flag.startsWith('--') ? '=' : '+'}${description}:value:${actionOf(value)}`;
  });
}

function actionOf(value: Candidates): string {
  if (typeof value === 'string') return `_${value}`;
  // Without the guard, a missing free-text operand would prevent the completion of options.
  return value.length > 0 ? `(${value.join(' ')})` : '_guard "^-*" value';
}

const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
