import { readFileSync } from 'node:fs';

/**
 * The text of a program that runs on other machines, from a file beside its module: `program(import.meta.url, './hold.sh')`.
 * Nothing of ours lies there, so the line `. ./other.sh` becomes the text of that file. Comments stay here.
 */
export function program(module: string, path: string): string {
  const file = new URL(path, module);
  return readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => !/^\s*(#|$)/.test(line))
    .map((line) => {
      const [, other] = /^\. (\S+\.sh)$/.exec(line) ?? [];
      return other === undefined ? line : program(file.href, other);
    })
    .join('\n');
}
