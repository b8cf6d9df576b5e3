import type { NodeId } from '../view.js';

/** A running cluster by the word of its own nodes: what a cluster file is written from. */
export interface FoundCluster {
  readonly name: string;
  readonly system: string;
  readonly settings: Readonly<Record<string, unknown>>;
  readonly nodes: readonly FoundNode[];
}

export interface FoundNode {
  readonly id: NodeId;
  readonly address: string;
  readonly version?: string;
  readonly process: FoundProcess;
  /** Hosts that clients are connected from, where the system tells them. */
  readonly clients?: readonly string[];
  /** What somebody has to look at before the file is used. */
  readonly decide: readonly string[];
}

/** The process of a node, for whoever looks at its machine. */
export interface FoundProcess {
  /** The name of its program. */
  readonly program: string;
  /** Where the system tells them. */
  readonly pid?: number;
  readonly dataDir?: string;
  /** Its service runs another program, which has started it. */
  readonly supervised?: true;
  /** Below the data directory; open as long as the process runs. */
  readonly file: string;
  /** What names the data directory, on its command line or in a file of settings, and in its environment. */
  readonly dataDirBy?: readonly [option: string, variable: string];
  /** Where its makers have their releases, each an archive; `{version}` and `{arch}` stand for what belongs there. */
  readonly releases?: string;
}

/**
 * Check on the host at `via` whether `address` is a virtual IP. Both are `host:port`.
 * @returns the host's own address with the same port, or `undefined` if `address` is not known to float
 */
export type FindOwnAddress = (address: string, via: string) => Promise<string | undefined>;
