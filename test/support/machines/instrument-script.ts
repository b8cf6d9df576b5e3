/** Matches the end of a line whose command continues on the next line. */
const continuation = /(?:\|\||&&|[|\\,])$/;

/**
 * Instruments a shell script for line coverage. Every line that starts a command is marked, including those
 * of embedded `awk` and `sh` programs. Continuation lines and other embedded languages count as part of their
 * command.
 * @returns the script, in which each marked line appends `name:number` to `log`, and the marked line numbers
 */
export function instrumentScript(text: string, name: string, log: string): { text: string; lines: number[] } {
  const lines: number[] = [];
  /**
   * The current language, the brace depth in `awk`, the previous line and the open here-document's delimiter.
   */
  const state = { language: 'sh', depth: 0, before: '', ends: '' };

  const withMark = (line: string, lineNumber: number): string => {
    const code = line.trim();
    if (/^(?:#|$)/.test(code)) return line;
    const { language, depth, before, ends } = state;
    if (ends !== '') {
      if (code === ends) state.ends = '';
      return line;
    }
    state.before = code;
    const echo = `echo ${name}:${lineNumber} >>${log}`;
    // The mark must preserve the exit status for a line that reads it.
    const shellMark = /\$\?|^(?:exit|return)$/.test(code) ? `(status=$?; ${echo}; exit $status) && :` : echo;
    const mark = language === 'awk' ? `print "${name}:${lineNumber}" >>"${log}"` : shellMark;
    const markAfter = (start: RegExp): string => {
      const [head = ''] = start.exec(line) ?? [];
      if (head.length === line.length) return line;
      lines.push(lineNumber);
      return `${head}${mark}; ${line.slice(head.length)}`;
    };
    if (code.startsWith("'")) {
      state.language = 'sh';
      return line;
    }
    if (language === 'awk') {
      state.depth += code.split('{').length - code.split('}').length;
      if (/^(?:\}|else\b)/.test(code) || continuation.test(before)) return line;
      return markAfter(depth === 0 ? /^.*?\{(?: |$)/ : /^\s*/);
    }
    if (language !== 'sh' || continuation.test(before)) return line;
    state.ends = /<<(\w+)$/.exec(code)?.[1] ?? '';
    if (code.endsWith(" '") && code.split("'").length % 2 === 0) {
      state.language = code.endsWith(" sh -c '") ? 'sh' : /\bawk [^']*'$/.test(code) ? 'awk' : 'other';
    }
    if (/^(?:(?:then|fi|done|do|esac)(?![\w=])|[})]|\. )/.test(code)) return line;
    // The line starts with a `case` pattern.
    if (/(?:;;| in)$/.test(before)) return markAfter(/^.*?\)(?: |$)/);
    return markAfter(/^\s*(?:(?:else|elif)(?: |$)|\w+\(\) \{(?: |$))?/);
  };

  const all = text.split('\n').map((line, i) => withMark(line, i + 1));
  if (state.language !== 'sh')
    throw new Error(`${name}: the quote that ends a program inside it must begin its line`);
  return { text: all.join('\n'), lines };
}
