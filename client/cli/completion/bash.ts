import type { Candidates, CompletedCommand } from './commands.js';

/**
 * `_rollgate_lookup` maps `COMMAND:KEY` to candidates, where the key is an option that takes a value, the
 * index of an operand, or `-` for the names of the options.
 */
export const bashScript = (commands: readonly CompletedCommand[]): string => `_rollgate_lookup() {
  case $1 in
    ${commands.flatMap(casesOf).join('\n    ')}
    *) candidates=; return 1 ;;
  esac
}

_rollgate() {
  local command=rollgate index=0 option= candidates word words
  # COMP_WORDS is also split at "=" and ":". The suffix preserves an empty last word.
  read -a words <<<"\${COMP_LINE:0:COMP_POINT}_"
  local last=$((\${#words[@]} - 1))
  for word in "\${words[@]:1:last-1}"; do
    if [[ $option ]]; then option=
    elif [[ $word == -* ]]; then _rollgate_lookup "$command:$word" && option=$word
    elif _rollgate_lookup "$command $word:-"; then command+=" $word"
    else index=$((index + 1))
    fi
  done
  case \${words[last]} in
    --*=*) option=\${words[last]%%=*} ;;
    -*) option=- ;;
  esac
  _rollgate_lookup "$command:\${option:-$index}"
  COMPREPLY=()
  case $candidates in
    @files) compopt -o default ;;
    @directories) compopt -o dirnames ;;
    *) COMPREPLY=($(compgen -W "$candidates" -- "$2")) ;;
  esac
}

complete -F _rollgate rollgate`;

function casesOf({ path, subcommands, options, operands }: CompletedCommand): string[] {
  const entry = (keys: readonly string[], value: Candidates): string => {
    const candidates = typeof value === 'string' ? `@${value}` : value.join(' ');
    return `${keys.map((key) => `'${path}':${key}`).join('|')}) candidates='${candidates}' ;;`;
  };
  const allFlags = options.flatMap(({ flags }) => flags);
  const names = subcommands.map(({ name }) => name);
  return [
    entry(['-'], allFlags),
    ...options.flatMap(({ flags, value }) => (value === undefined ? [] : entry(flags, value))),
    ...(names.length > 0 ? [entry(['0'], names)] : []),
    ...operands.map(({ value, variadic }, index) => entry([variadic ? '[0-9]*' : String(index)], value)),
  ];
}
