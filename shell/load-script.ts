import { readFileSync } from 'node:fs';

/**
 * Reads a shell script so that its text can be sent to a host, as in `loadScript(import.meta.url,
 * './pause.sh')`. rollgate installs no files on hosts, so each line of the form `. ./other.sh` is replaced
 * with the text of that file. Comment lines and blank lines are removed.
 */
export function loadScript(moduleUrl: string, path: string): string {
  const file = new URL(path, moduleUrl);
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => !/^\s*(#|$)/.test(line))
    .map((line) => {
      const [, included] = /^\. (\S+\.sh)$/.exec(line) ?? [];
      return included === undefined ? line : loadScript(file.href, included);
    })
    .join('\n');
}
