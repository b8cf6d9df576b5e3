export const outputLines = (output: string | Buffer): string[] =>
  output.toString().split('\n').filter(Boolean);

export const taggedValues = (output: string, key: string): string[] =>
  outputLines(output).flatMap((line) => (line.startsWith(`${key} `) ? [line.slice(key.length + 1)] : []));
