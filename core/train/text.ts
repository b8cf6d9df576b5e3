/* Messages are stored in the workflow state, so their size must be bounded. */

export const clusterStatusLabels = {
  pending: 'not started',
  starting: 'starting',
  running: 'in progress',
  done: 'completed',
  already: 'already up to date',
  failed: 'failed',
  refused: 'plan refused',
  skipped: 'skipped',
} as const;

/** Abbreviates a list of names, for example as `a, b, c and 297 more`. */
export function shortList(names: readonly string[], max = 3): string {
  if (names.length <= max + 1) return names.join(', ');
  return `${names.slice(0, max).join(', ')} and ${names.length - max} more`;
}

/** Replaces control characters in untrusted text and truncates it to about `maxBytes` bytes of JSON. */
export function clipText(text: string, maxBytes = 240): string {
  const line = text.replace(/\p{Cc}+/gu, ' ').trim();
  let [bytes, end] = [0, 0];
  for (const char of line) {
    bytes += encodedSize(char);
    if (bytes > maxBytes) return `${line.slice(0, end)}…`;
    if (bytes < maxBytes) end += char.length;
  }
  return line;
}

/** Returns the UTF-8 size of a code point in a JSON string, including any escape character. */
function encodedSize(char: string): number {
  if (char < '\x80') return char === '"' || char === '\\' ? 2 : 1;
  // One UTF-16 unit takes at most 3 bytes, and a surrogate pair takes 4.
  return char < '\u0800' ? 2 : 2 + char.length;
}
