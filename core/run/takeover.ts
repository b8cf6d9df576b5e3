/**
 * A backup worker (`by`) took over a switchover or cutover from an unresponsive worker (`silent`). Both are
 * named `pid@host`.
 */
export interface Takeover {
  readonly silent: string;
  readonly by: string;
}

export const takeoverText = ({ silent, by }: Takeover): string =>
  `worker ${by} took over after worker ${silent} stopped responding`;
