import { posix } from 'node:path';
import type { NodeId } from '../../../../core/index.js';
import type { Valkey } from '../context.js';
import { runOnHost } from '../host-files.js';
import { canonicalName } from './reviewed-settings.js';

export interface Directive {
  readonly name: string;
  /** The arguments, without the quotes around a single one. */
  readonly value: string;
  readonly line: string;
}

function parseLine(line: string): Directive {
  const [, name = '', value = ''] = /^(\S+)\s*(.*)$/s.exec(line) ?? [];
  return { name: canonicalName(name), value: value.replace(/^(["'])(.*)\1$/, '$2'), line };
}

/** Converts options such as `--port 6380` to directives. */
export const commandLineDirectives = (command: readonly string[]): Directive[] =>
  command
    .join(' ')
    .split(/ --(?=\w)/)
    .slice(1)
    .map((line) => parseLine(line.includes(' ') ? line : `${line} ""`));

/** An `include` can contain wildcards, which need not match a file. */
const printFiles = 'IFS=; for f in $1; do case $f in *[*?]*) ;; *) cat -- "$f" || exit 2; echo ;; esac; done';
const maxDepth = 8;
/** After an `include`, some versions load only the last `save` line. This makes a trial server do the same. */
const endOfInclude = parseLine('include /dev/null');

/**
 * Reads a configuration file and the files that it includes.
 * @param directory The server's working directory, against which it resolves relative paths.
 */
export async function readDirectives(
  v: Valkey,
  node: NodeId,
  file: string,
  directory: string,
  depth = 0,
): Promise<Directive[]> {
  if (depth > maxDepth) throw new Error(`${file} is included recursively`);
  const text = await runOnHost(v, node, '/bin/sh', '-c', printFiles, 'sh', posix.resolve(directory, file));
  const lines = (text ?? '').split('\n').map((line) => line.trim());
  const directives: Directive[] = [];
  for (const directive of lines.filter((line) => /^[^#]/.test(line)).map(parseLine)) {
    if (directive.name !== 'include') directives.push(directive);
    else
      directives.push(
        ...(await readDirectives(v, node, directive.value, directory, depth + 1)),
        endOfInclude,
      );
  }
  return directives;
}
