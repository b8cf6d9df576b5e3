/** Splits the output of a script into its non-empty lines. */
export const outputLines = (output: string | Buffer): string[] =>
  output.toString().split('\n').filter(Boolean);

/** Returns the values of all lines of the form `KEY VALUE` that have the given key. */
export const taggedValues = (output: string, key: string): string[] =>
  outputLines(output).flatMap((line) => (line.startsWith(`${key} `) ? [line.slice(key.length + 1)] : []));
