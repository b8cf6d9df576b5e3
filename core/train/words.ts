/** `a, b, c and 297 more`: a train has hundreds of clusters, and its state a limit. */
export function some(names: readonly string[], most = 3): string {
  if (names.length <= most + 1) return names.join(', ');
  return `${names.slice(0, most).join(', ')} and ${names.length - most} more`;
}

export const counted = (count: number, thing: string): string => `${count} ${thing}${count === 1 ? '' : 's'}`;

/** Text of others, fit for a terminal and for the state: one line, of a bounded length. */
export function clipped(text: string, most = 240): string {
  const line = text.replace(/\p{Cc}+/gu, ' ').trim();
  return line.length <= most ? line : `${line.slice(0, most - 1)}…`;
}
