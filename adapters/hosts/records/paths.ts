/** The state files that have the same names on every kind of host. Released workers use these names too. */
export interface RecordPaths {
  /** The node's progress in forming or joining a cluster. */
  readonly mode: string;
  /** The latest fencing token. */
  readonly token: string;
  /** The run lock. */
  readonly holder: string;
}

/** @param prefix The path of the data directory, or its name in the directory that holds the state files. */
export const recordPaths = (prefix: string): RecordPaths => ({
  mode: `${prefix}.rollgate-mode.json`,
  token: `${prefix}.rollgate-token`,
  holder: `${prefix}.rollgate-run`,
});
