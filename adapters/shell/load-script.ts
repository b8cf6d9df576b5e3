import { readFileSync } from 'node:fs';

/**
 * Reads a shell script so that its text can be sent to a host, as in `loadScript(import.meta.url,
 * './pause.sh')`. rollgate installs no files on hosts, so each line of the form `. ./other.sh` is replaced
 * with the text of that file. Comment lines and blank lines are removed.
 *
 * A `.sh` file starts with `set -u`, so that an unset variable is an error in whichever shell runs it, including a
 * detached job or a watchdog. Child processes do not inherit the option.
 */
export function loadScript(moduleUrl: string, path: string): string {
  const file = new URL(path, moduleUrl);
  return `${file.pathname.endsWith('.sh') ? 'set -u\n' : ''}${readWithIncludes(file)}`;
}

function readWithIncludes(file: URL): string {
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => !/^\s*(#|$)/.test(line))
    .map((line) => {
      const [, included] = /^\. (\S+\.sh)$/.exec(line) ?? [];
      return included === undefined ? line : readWithIncludes(new URL(included, file));
    })
    .join('\n');
}
