/** Cluster statuses as they appear in text output. */
export const clusterStatusLabels = {
  pending: 'not started',
  starting: 'starting',
  running: 'in progress',
  done: 'upgraded',
  already: 'already up to date',
  failed: 'failed',
  refused: 'plan refused',
  skipped: 'skipped',
} as const;

/** `a, b, c and 297 more`: a train has hundreds of clusters, and its state a limit. */
export function some(names: readonly string[], most = 3): string {
  if (names.length <= most + 1) return names.join(', ');
  return `${names.slice(0, most).join(', ')} and ${names.length - most} more`;
}

/** Text of others, fit for a terminal and for the state: one line, of about so many bytes at most as JSON. */
export function clipped(text: string, most = 240): string {
  const line = text.replace(/\p{Cc}+/gu, ' ').trim();
  let [bytes, fits] = [0, 0];
  for (const sign of line) {
    bytes += bytesOf(sign);
    if (bytes > most) return `${line.slice(0, fits)}…`;
    if (bytes < most) fits += sign.length;
  }
  return line;
}

function bytesOf(sign: string): number {
  if (sign < '\x80') return sign === '"' || sign === '\\' ? 2 : 1;
  return sign < '\u0800' ? 2 : 2 + sign.length;
}
